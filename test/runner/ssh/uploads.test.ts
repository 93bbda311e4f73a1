import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { packArchive, unpackArchive } from '../../../runner/ssh/agent/archive.ts';
import { MAX_COPY_BYTES, workingFiles } from '../../../runner/ssh/uploads.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'murmur-uploads-'));
});
afterEach(() => rmSync(root, { recursive: true }));

function write(files: Record<string, string>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text);
  }
}

test('a copy omits what git ignores at any level, environments, and the results', () => {
  const omitted = ['a.pt', 'data/x', 'sub/local.txt', 'env/pyvenv.cfg', 'node_modules/x', '__pycache__/x', 'runs/x'];
  const kept = ['.gitignore', 'local.txt', 'sub/.gitignore', 'sub/keep.pt', 'train.py'];
  write(Object.fromEntries([...omitted, ...kept].map((name) => [`project/${name}`, ''])));
  write({
    '.git/HEAD': '',
    '.gitignore': '*.pt',
    'project/.gitignore': '\uFEFFdata/\r\n',
    'project/sub/.gitignore': '!keep.pt\n/local.txt',
  });
  expect([...workingFiles(join(root, 'project'), [join(root, 'project/runs')]).keys()].sort()).toEqual(kept);
});

test('a folder above the limit is refused before any file is read', () => {
  write({ 'weights.bin': '' });
  truncateSync(join(root, 'weights.bin'), MAX_COPY_BYTES + 1);
  expect(() => workingFiles(root, [])).toThrow(/with weights.bin, this folder exceeds 250 MB.*\.gitignore/);
});

test('an archive keeps modes, and never writes through a link', () => {
  write({ 'users/file': 'mine', 'to/kept': 'saved', 'from/kept': 'old' });
  writeFileSync(join(root, 'from/run.sh'), 'new', { mode: 0o700 });
  symlinkSync(join(root, 'users/file'), join(root, 'to/run.sh'));
  writeFileSync(join(root, 'archive'), packArchive(workingFiles(join(root, 'from'), [])));
  unpackArchive(join(root, 'archive'), join(root, 'to'), (path) => path.endsWith('kept'));
  const texts = ['to/run.sh', 'to/kept', 'users/file'].map((name) => readFileSync(join(root, name), 'utf8'));
  expect([texts, statSync(join(root, 'to/run.sh')).mode & 0o777]).toEqual([['new', 'saved', 'mine'], 0o700]);
});
