import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { localModules } from '../../../runner/local/local-modules.ts';

const root = mkdtempSync(join(tmpdir(), 'murmur-modules-'));
const files = {
  'train.py': 'import torch, toy as t\nfrom pkg import (\n  layers,  # why\n)\n# import unused',
  'toy.py': 'import train',
  'unused.py': '',
  'pkg/__init__.py': '',
  'pkg/__main__.py': '',
  'pkg/layers.py': 'from .blocks import Block',
  'pkg/blocks.py': '',
  'run.sh': 'python "unused.py"',
  'loop.mjs': "import fs from 'node:fs'; import { f } from './lib/f.js';",
  'lib/f.ts': '',
};
for (const [name, text] of Object.entries(files)) {
  mkdirSync(dirname(join(root, name)), { recursive: true });
  writeFileSync(join(root, name), text);
}
afterAll(() => rmSync(root, { recursive: true }));

test.each([
  ['python -u train.py', ['pkg/__init__.py', 'pkg/blocks.py', 'pkg/layers.py', 'toy.py', 'train.py']],
  ['python -m pkg', ['pkg/__init__.py', 'pkg/__main__.py']],
  ['sh run.sh', ['run.sh', 'unused.py']],
  ['node loop.mjs', ['lib/f.ts', 'loop.mjs']],
  ['python missing.py', []],
])('the code of %s is %j', (command, names) => {
  expect(
    localModules(command.split(' '), root)
      .map((file) => relative(root, file))
      .sort(),
  ).toEqual(names);
});
