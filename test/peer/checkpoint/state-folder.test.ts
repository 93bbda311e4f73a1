import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdir, mkdtemp, readdir, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { StateFolder } from '../../../peer/checkpoint/state-folder.ts';
import { identityKey } from '../../../protocols/transports/libp2p/identity-key.ts';
import { type Disk, nodeDisk } from '../../../src/system/disk.ts';
import { failureOf } from '../../support/failures.ts';
import { onSmallDisk } from '../../support/small-disk.ts';

let root: string;
let folder: string;

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'murmur-state-'));
  folder = join(root, 'new', 'state');
});
afterEach(() => rm(root, { recursive: true }));

const open = () => StateFolder.open(nodeDisk, folder);

test('a peer keeps its key and its latest checkpoint', async () => {
  const first = await open();
  const key = await first.key(identityKey);
  expect(await first.checkpoints.load()).toBe(null);
  await first.checkpoints.save(Uint8Array.of(1, 2, 3));
  await first.checkpoints.save(Uint8Array.of(4));
  await first.close();
  expect((await readdir(folder)).sort()).toEqual(['checkpoint', 'identity.key']);
  expect((await stat(join(folder, 'identity.key'))).mode & 0o777).toBe(0o600);
  const second = await open();
  expect((await second.key(identityKey)).publicKey.toString()).toBe(key.publicKey.toString());
  expect([...(await second.checkpoints.load())!.subarray(0, 100)]).toEqual([4]);
});

test('only one process can lock a folder, and a stale lock is taken over and its drafts removed', async () => {
  await mkdir(join(folder, '.draft-xyz'), { recursive: true });
  const path = join(folder, 'lock');
  const own = await open();
  const lock = await readFile(path, 'utf8');
  await own.close();
  const dead = spawnSync(process.execPath, ['--version']).pid;
  const [, boot, host] = lock.trim().split(' ');
  // The test runner's parent process outlives the test. A process on another host keeps touching its lock.
  const other = process.ppid;
  const heartbeat = setInterval(() => utimes(path, new Date(), new Date()).catch(() => {}), 50);
  onTestFinished(() => clearInterval(heartbeat));
  for (const [pid, since, where] of [
    [other, boot, host],
    [process.pid, boot, 'elsewhere'],
    [dead, boot, 'elsewhere'],
    // A pod on another node has the host name of the one that it replaces.
    [process.pid, 'another-node', host],
  ] as const) {
    await writeFile(path, `${pid} ${since} ${where}\n`);
    const { failure } = await failureOf(open(), 'STATE_UNUSABLE');
    const problem = expect.stringContaining(`${pid} on ${where}`);
    expect(failure).toMatchObject({ path, problem, hint: expect.stringContaining(`delete ${path}`) });
  }
  clearInterval(heartbeat);
  // The ID belonged to a different process before the reboot.
  for (const left of [`${dead} ${boot} ${host}\n`, lock, `${other} before ${host}\n`, '', 'something else\n']) {
    await writeFile(path, left);
    await (await open()).close();
  }
  expect(await readdir(folder)).toEqual([]);
});

/** Leaves a lock in the folder as if this process on the same host had taken it. */
async function lockAs(pid: number): Promise<void> {
  await open();
  const path = join(folder, 'lock');
  await writeFile(path, (await readFile(path, 'utf8')).replace(/^\d+/, `${pid}`));
}

if (process.platform === 'linux')
  test('the lock of a zombie process is taken over', async () => {
    // `sleep` never reaps the child that it inherits from the shell.
    const parent = spawn('sh', ['-c', 'sleep 0.2 & echo $!; exec sleep 100']);
    try {
      await lockAs(Number(String(await once(parent.stdout, 'data'))));
      await (await StateFolder.open(nodeDisk, folder, 30_000)).close();
    } finally {
      parent.kill();
    }
  });

test('a peer can wait for a running process to release the lock', async () => {
  await lockAs(process.ppid);
  await failureOf(StateFolder.open(nodeDisk, folder, 200), 'STATE_UNUSABLE');
  const opening = StateFolder.open(nodeDisk, folder, 30_000);
  setTimeout(() => rm(join(folder, 'lock')), 200);
  await (await opening).close();
});

test('the key file is never readable by other users', async () => {
  const modes: number[] = [];
  const watched: Disk = {
    ...nodeDisk,
    replace: async (path, ...rest) => {
      await nodeDisk.replace(path, ...rest);
      modes.push((await stat(path)).mode & 0o777);
    },
  };
  await (await StateFolder.open(watched, folder)).key(identityKey);
  expect(modes).toEqual([0o600]);
});

test('the folder and its checkpoint are private, but a folder with other files keeps its mode', async () => {
  const modeOf = async (path: string) => (await stat(path)).mode & 0o777;
  await mkdir(folder, { recursive: true, mode: 0o755 });
  await (await open()).checkpoints.save(Uint8Array.of(1));
  expect([await modeOf(folder), await modeOf(join(folder, 'checkpoint'))]).toEqual([0o700, 0o600]);
  await chmod(root, 0o755);
  await StateFolder.open(nodeDisk, root);
  expect(await modeOf(root)).toBe(0o755);
});

test('an unusable folder or file is reported with a hint', async () => {
  const state = await open();
  await writeFile(join(folder, 'identity.key'), 'no key');
  expect((await failureOf(state.key(identityKey), 'STATE_UNUSABLE')).failure).toMatchObject({
    path: join(folder, 'identity.key'),
  });

  await writeFile(join(root, 'file'), '');
  folder = join(root, 'file', 'state');
  await failureOf(open(), 'STATE_UNUSABLE');
});

test('a full disk is reported, and the existing files are kept', { tags: 'root' }, async ({ skip }) => {
  await onSmallDisk(skip, 64 << 10, async (disk) => {
    const folder = join(disk.path, 'state');
    const state = await StateFolder.open(nodeDisk, folder);
    await state.checkpoints.save(new Uint8Array(5000));
    await disk.fill(0);
    const { failure } = await failureOf(state.checkpoints.save(new Uint8Array(6000)), 'STATE_UNUSABLE');
    expect(failure).toMatchObject({
      hint: `free up disk space in ${folder}, or use another folder (ENOSPC: the disk is full)`,
    });
    expect(await state.checkpoints.load()).toHaveLength(5000);
    expect((await readdir(folder)).sort()).toEqual(['checkpoint', 'lock']);

    const other = join(disk.path, 'other');
    await mkdir(other);
    await failureOf(StateFolder.open(nodeDisk, other), 'STATE_UNUSABLE');
    expect(await readdir(other)).toEqual([]);
  });
});

test('a lock is kept fresh, and one that another host no longer touches is taken over', { tags: 'slow' }, async () => {
  const path = join(folder, 'lock');
  const own = await open();
  // The holder keeps touching the file, whatever it says.
  await writeFile(path, '1 - elsewhere\n');
  await failureOf(open(), 'STATE_UNUSABLE');
  await own.close();
  await writeFile(path, '1 - elsewhere\n');
  await (await open()).close();
  expect(await readdir(folder)).toEqual([]);
});
