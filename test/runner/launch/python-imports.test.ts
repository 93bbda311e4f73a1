/** @module-tag python */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { sourceDigest } from '../../../runner/launch/host/check-script.ts';
import { prepareProgram } from '../../../runner/launch/host/prepare-program.ts';
import type { Job } from '../../../runner/launch/host/protocol.ts';
import { importFromCopy } from '../../../runner/launch/host/python-imports.ts';
import { PYTHON } from '../../run/python.ts';

const { signal } = new AbortController();
let root: string;
let python: string;
let site: string;

beforeEach(() => {
  root = realpathSync(mkdtempSync(join(tmpdir(), 'murmur-imports-')));
  execFileSync(PYTHON, ['-m', 'venv', '--without-pip', join(root, 'host/.venv')]);
  python = join(root, 'host/.venv/bin/python');
  site = execFileSync(python, ['-c', 'import site; print(site.getsitepackages()[0])'], { encoding: 'utf8' }).trim();
  for (const name of ['PYTHONPATH', 'PATH']) vi.stubEnv(name, name === 'PATH' ? process.env[name] : '');
  write({ 'copy/scripts/train.py': 'import mylab; print(mylab.VERSION)' });
});

afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(root, { recursive: true });
});

function write(files: Record<string, string>, folder = root): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
}

/** Prepares the copy, and returns the version that its script imports. */
async function importedVersion(...options: string[]): Promise<string> {
  const [cwd, args] = [join(root, 'copy'), [...options, 'scripts/train.py']];
  await importFromCopy({ command: [python, ...args], cwd, host: 'node1', signal }, join(root, 'host'));
  return execFileSync(python, args, { cwd, encoding: 'utf8' }).trim();
}

test.each([
  ['src', 'host/src'],
  ['src', 'elsewhere/src'],
  ['.', 'host'],
  ['packages/core/lib', 'host/packages/core/lib'],
])('a project in %s that is installed from %s is imported from the copy', async (folder, installed) => {
  write({
    [`copy/${folder}/mylab/__init__.py`]: 'VERSION = "sent"',
    [`${installed}/mylab/__init__.py`]: 'VERSION = "old"',
  });
  write({ 'mylab.pth': join(root, installed) }, site);
  expect(await importedVersion()).toBe('sent');
});

test.each([
  ['a folder', 'direct_url.json', 'other'],
  ['a wheel', 'WHEEL', 'MyLab'],
])('so is one that pip has installed from %s', async (_, origin, name) => {
  write({ 'copy/mylab/__init__.py': 'VERSION = "sent"', 'copy/pyproject.toml': `[project]\nname = "${name}"` });
  write(
    {
      'mylab/__init__.py': 'VERSION = "old"',
      'mylab-1.dist-info/METADATA': 'Name: mylab\nVersion: 1\n',
      'mylab-1.dist-info/RECORD': 'mylab/__init__.py,,\n',
      [`mylab-1.dist-info/${origin}`]: '{"dir_info": {}, "url": "file:///project"}',
    },
    site,
  );
  expect(await importedVersion()).toBe('sent');
});

test('so is one that was copied into the environment by hand', async () => {
  write({ 'copy/src/mylab/__init__.py': 'VERSION = "sent"', 'copy/setup.py': 'setup(name="mylab")' });
  write({ 'mylab/__init__.py': 'VERSION = "old"' }, site);
  expect(await importedVersion()).toBe('sent');
});

test.each(['.', 'src'])('a library keeps its place before a folder of the same name in %s', async (folder) => {
  write({ [`copy/${folder}/mylab/__init__.py`]: 'VERSION = "folder"', [`copy/${folder}/model.py`]: '' });
  write({ 'copy/pyproject.toml': '[project]\nname = "other"' });
  write({ 'mylab/__init__.py': 'VERSION = "library"' }, site);
  expect(await importedVersion()).toBe('library');
});

test('a module that the copy cannot replace is named', async () => {
  write({ 'copy/src/mylab/__init__.py': 'VERSION = "sent"', 'host/src/mylab/__init__.py': 'VERSION = "old"' });
  write({ 'mylab.pth': join(root, 'host/src') }, site);
  await expect(importedVersion('-I')).rejects.toThrow(`on node1, Python imports mylab from ${root}/host/src/mylab,`);
});

test('without a copy, the digests are those of the files that Python imports', async () => {
  write({ 'copy/src/mylab/__init__.py': 'VERSION = "unused"', 'elsewhere/mylab/__init__.py': 'VERSION = "old"' });
  write({ 'mylab.pth': join(root, 'elsewhere'), 'murmuration.py': '' }, site);
  const program = {
    kind: 'script',
    command: [python, 'scripts/train.py'],
    workdir: null,
    folder: join(root, 'copy'),
    sources: [],
  };
  const { sources } = await prepareProgram({ host: 'node1', program, copies: false } as unknown as Job, signal);
  expect(sources['src/mylab/__init__.py']).toBe(sourceDigest(join(root, 'elsewhere/mylab/__init__.py')));
});
