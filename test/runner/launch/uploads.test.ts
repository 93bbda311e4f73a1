import { spawnSync } from 'node:child_process';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { packArchive, unpackArchive } from '../../../runner/launch/host/archive.ts';
import { FILES } from '../../../runner/launch/host/protocol.ts';
import { MAX_COPY_BYTES, workingCopyOf } from '../../../runner/launch/uploads.ts';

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
  const omitted = ['a.pt', 'data/a/x', 'sub/local.txt', 'env/pyvenv.cfg', 'node_modules/x', '__pycache__/x', 'runs/x'];
  const kept = ['.gitignore', 'local.txt', 'sub/.gitignore', 'sub/keep.pt', 'train.py'];
  write(Object.fromEntries([...omitted, ...kept].map((name) => [`project/${name}`, ''])));
  write({
    '.git/HEAD': '',
    '.gitignore': '*.pt',
    'project/.gitignore': '\uFEFFdata/\r\n',
    'project/sub/.gitignore': '!keep.pt\n/local.txt',
  });
  const { files, folders, ignored } = workingCopyOf(join(root, 'project'), [join(root, 'project/runs')]);
  expect([...files.keys()].sort()).toEqual(kept);
  expect([...folders.keys()].sort()).toEqual(['data', 'data/a', 'runs', 'sub']);
  expect(Object.fromEntries(ignored)).toEqual({ 'a.pt': '*.pt', data: 'data/', 'sub/local.txt': '/local.txt' });
});

test('a copy omits the keys and checkpoints of other launches, wherever they are', () => {
  const others = ['old/jobs/murmuration-0123456789ab-0/swarm.key', 'old/a/launch.json', 'old/a/hosts/0.journal'];
  write(Object.fromEntries([...others, '.vscode/launch.json'].map((name) => [name, ''])));
  expect([...workingCopyOf(root, []).files.keys()]).toEqual(['.vscode/launch.json']);
});

test('a folder above the limit is refused before any file is read', () => {
  write({ 'weights.bin': '' });
  truncateSync(join(root, 'weights.bin'), MAX_COPY_BYTES + 1);
  expect(() => workingCopyOf(root, [])).toThrow(/with weights.bin, this folder exceeds 250 MB.*\.gitignore/);
});

test('an archive keeps modes, and never writes through a link', () => {
  write({ 'users/file': 'mine', 'to/kept': 'saved', 'from/kept': 'old' });
  writeFileSync(join(root, 'from/run.sh'), 'new', { mode: 0o700 });
  symlinkSync(join(root, 'users/file'), join(root, 'to/run.sh'));
  writeFileSync(join(root, 'archive'), packArchive(workingCopyOf(join(root, 'from'), []).files));
  unpackArchive(join(root, 'archive'), join(root, 'to'), (path) => path.endsWith('kept'));
  const texts = ['to/run.sh', 'to/kept', 'users/file'].map((name) => readFileSync(join(root, name), 'utf8'));
  expect([texts, statSync(join(root, 'to/run.sh')).mode & 0o777]).toEqual([['new', 'saved', 'mine'], 0o700]);
});

test('an archive keeps any name, empty folders, times, and links that point out of the folder', () => {
  const names = ['@list', 'a:b', `${'long'.repeat(60)}/Möwe.py`];
  write(Object.fromEntries(names.map((name) => [`from/${name}`, name])));
  utimesSync(join(root, 'from/@list'), 1e9, 1e9);
  mkdirSync(join(root, 'from/empty'));
  symlinkSync('/data/images', join(root, 'from/absolute'));
  symlinkSync('../images', join(root, 'from/relative'));
  const { files, folders } = workingCopyOf(join(root, 'from'), []);
  writeFileSync(join(root, 'archive'), packArchive(new Map([...folders, ...files])));
  const to = (name: string) => join(root, 'to', name);
  expect(unpackArchive(join(root, 'archive'), to('.'))).toEqual([...files.keys()].map(to));
  expect(names.map((name) => readFileSync(to(name), 'utf8'))).toEqual(names);
  expect([statSync(to('@list')).mtimeMs, readdirSync(to('empty'))]).toEqual([1e12, []]);
  expect([readlinkSync(to('absolute')), readlinkSync(to('relative'))]).toEqual(['/data/images', '../images']);
});

test.each([
  ['no files', {}],
  ['a file of zeros', { 'from/zeros': '\0'.repeat(2 ** 24) }],
])('an archive of %s is unpacked', (_, files) => {
  mkdirSync(join(root, 'from'));
  write(files);
  writeFileSync(join(root, 'archive'), packArchive(workingCopyOf(join(root, 'from'), []).files));
  expect(unpackArchive(join(root, 'archive'), join(root, 'to'))).toHaveLength(Object.keys(files).length);
});

test('an unpacking that was cut short neither keeps old code nor replaces saved files', () => {
  const unpack = (files: Record<string, string>) => {
    write(files);
    writeFileSync(join(root, FILES.copy), packArchive(workingCopyOf(join(root, 'from'), []).files));
    const module = new URL('../../../runner/launch/host/working-copy.ts', import.meta.url).href;
    const script = `(await import('${module}')).unpackWorkingCopy(null)`;
    const loader = `--import=${pathToFileURL(createRequire(import.meta.url).resolve('tsx'))}`;
    return spawnSync(process.execPath, [loader, '--input-type=module', '--eval', script], { cwd: root }).status;
  };
  expect(unpack({ 'from/a.py': 'first', 'from/model': 'initial', 'from/deleted.py': '' })).toBe(0);
  rmSync(join(root, 'from/deleted.py'));
  // A folder is in the way of the last file.
  write({ 'work/model': 'saved', 'work/z.py/obstacle': '' });
  expect(unpack({ 'from/a.py': 'second', 'from/z.py': '' })).toBe(1);
  rmSync(join(root, 'work/z.py'), { recursive: true });
  expect(unpack({ 'from/a.py': 'third' })).toBe(0);
  expect(['a.py', 'model'].map((name) => readFileSync(join(root, 'work', name), 'utf8'))).toEqual(['third', 'saved']);
  expect(readdirSync(join(root, 'work'))).toEqual(['a.py', 'model', 'z.py']);
});
