/** @module-tag registries */
import { execFile } from 'node:child_process';
import { cp, lstat, mkdir, mkdtemp, rename, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { expectApiToWork } from '../api/installed.ts';
import { CHECKOUT, copySources } from '../support/checkout.ts';
import { USER_ENV } from '../support/shell.ts';

const run = promisify(execFile);
/** The test installs all dependencies and builds the package. */
const TIMEOUT_MS = 1_200_000;

let folder: string;
let repository: string;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-git-'));
  repository = join(folder, 'repository');
  await copySources(repository);
});

afterEach(() => rm(folder, { recursive: true }));

async function installGlobally(prefix: string): Promise<void> {
  const git = (...args: string[]) => run('git', args, { cwd: repository });
  await git('init');
  await git('add', '--all');
  await git('-c', 'user.name=Test', '-c', 'user.email=test@example.com', 'commit', '--no-gpg-sign', '-qm', 'Test');
  const env = {
    ...USER_ENV,
    npm_config_prefer_offline: 'true',
    npm_config_allow_git: 'all',
    CXX: 'false',
  };
  // Compiling the native kernels takes most of the build, and is optional.
  await run('npm', ['install', '--global', '--prefix', prefix, `git+${pathToFileURL(repository)}`], {
    cwd: folder,
    env,
  });
}

test('npm install --global git+URL installs a command and a library that work', {
  timeout: TIMEOUT_MS,
}, async () => {
  const prefix = join(folder, 'prefix');
  await installGlobally(prefix);
  expect((await lstat(join(prefix, 'lib/node_modules/murmuration'))).isDirectory()).toBe(true);
  // The image decoders load WebAssembly from the installed dependencies.
  for (const name of ['a', 'b', 'c', 'd', 'e']) {
    await cp(join(CHECKOUT, 'test/trainer/data/images/ycck.jpg'), join(folder, 'images', name, '1.jpg'));
  }
  const { stdout } = await run(join(prefix, 'bin/murmur'), ['data', 'images', '--json'], { cwd: folder });
  expect(JSON.parse(stdout)).toMatchObject({ kind: 'images', shape: [8, 16, 3] });

  await expectApiToWork(join(prefix, 'lib'));
});

test('a failed build prints the commands that install from a clone', async () => {
  await rm(join(repository, 'tsconfig.build.json'));
  await symlink(join(CHECKOUT, 'node_modules'), join(repository, 'node_modules'));
  // This is where npm clones a git URL.
  const clone = join(folder, '_cacache/tmp/git-clone1');
  await mkdir(dirname(clone), { recursive: true });
  await rename(repository, clone);
  const { stderr } = await run('npm', ['run', 'prepare'], { cwd: clone }).catch((error) => error);
  expect(stderr).toContain('npm install --global --ignore-scripts .');
  expect(stderr).not.toContain('compiler');
});
