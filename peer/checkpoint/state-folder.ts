import { link, mkdir, open, readdir, readFile, rename, rm, utimes, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { isFailure, type MurmurError } from '../../src/support/errors.ts';
import { type Disk, DRAFT_PREFIX } from '../../src/system/disk.ts';
import { explainWriteError } from '../../src/system/write-errors.ts';
import { type CheckpointStore, checkpointFile, stateError, withStateErrors } from './checkpoint-store.ts';

/** A generous limit. A private key takes about 70 bytes. */
const MAX_KEY_BYTES = 4096;
/** The key file is readable only by its owner, from the moment it is created. */
const KEY_MODE = 0o600;
/** On Linux, this file holds an ID that changes with every boot. */
const BOOT_ID_PATH = '/proc/sys/kernel/random/boot_id';
const LOCK_POLL_MS = 100;
/** The holder of a lock touches it at this interval. One on another host counts as dead after it has missed ten. */
const HEARTBEAT_MS = 1_000;
const SILENCE_MS = 10 * HEARTBEAT_MS;

/**
 * The `--state` folder, which holds a peer's identity key and latest checkpoint across restarts. A lock file restricts
 * the folder to one process at a time. The lock of a dead process is taken over.
 */
export class StateFolder {
  readonly #disk: Disk;
  readonly #folder: string;
  readonly #heartbeat: NodeJS.Timeout;
  readonly checkpoints: CheckpointStore;

  private constructor(disk: Disk, folder: string) {
    this.#disk = disk;
    this.#folder = folder;
    this.checkpoints = checkpointFile(disk, folder);
    // The next checkpoint reports a folder that cannot be written.
    const touch = () => utimes(lockIn(folder), new Date(), new Date()).catch(() => {});
    this.#heartbeat = setInterval(touch, HEARTBEAT_MS).unref();
  }

  /**
   * Creates the folder if needed and locks it. Throws STATE_UNUSABLE if it is locked or not writable.
   *
   * @param waitMs how long to wait for another process to release the lock
   */
  static async open(disk: Disk, folder: string, waitMs = 0): Promise<StateFolder> {
    try {
      await mkdir(folder, { recursive: true });
      await lock(folder, waitMs);
      const drafts = (await readdir(folder)).filter((name) => name.startsWith(DRAFT_PREFIX));
      for (const name of drafts) await rm(join(folder, name), { recursive: true, force: true });
    } catch (error) {
      if (isFailure(error)) throw error;
      const { cause, hint } = explainWriteError(error, folder, 'use a different --state folder');
      throw stateError(folder, `cannot be used (${cause})`, hint);
    }
    return new StateFolder(disk, folder);
  }

  /** Returns the stored identity key. If there is none, generates one with `draw` and stores it. */
  async key<T>({ draw, read }: { draw: () => Promise<Uint8Array>; read: (bytes: Uint8Array) => T }): Promise<T> {
    const path = join(this.#folder, 'identity.key');
    let bytes = await withStateErrors(path, this.#disk.read(path, MAX_KEY_BYTES));
    if (bytes === null) {
      bytes = await draw();
      await withStateErrors(path, this.#disk.replace(path, bytes, KEY_MODE));
    }
    try {
      return read(bytes);
    } catch {
      throw stateError(path, 'is not a valid private key', 'use an empty --state folder to join as a new peer');
    }
  }

  async close(): Promise<void> {
    clearInterval(this.#heartbeat);
    await rm(lockIn(this.#folder), { force: true });
  }
}

const lockIn = (folder: string) => join(folder, 'lock');

async function lock(folder: string, waitMs: number): Promise<void> {
  const deadlineMs = performance.now() + waitMs;
  const path = lockIn(folder);
  const self: Holder = { pid: process.pid, boot: await bootId(), host: hostname() };
  for (;;) {
    if (await take(path, self)) return;
    const content = await contentOf(path);
    // The lock was released in the meantime.
    if (content === null) continue;
    const holder = readHolder(content);
    if (holder === null || !(await mayRun(holder, self, path))) await removeStale(path, content);
    else if (performance.now() < deadlineMs) await setTimeout(LOCK_POLL_MS);
    else throw inUse(path, holder);
  }
}

/** The process that holds a lock. */
interface Holder {
  readonly pid: number;
  /** The boot ID of the machine, or `-` if the system has none. */
  readonly boot: string;
  readonly host: string;
}

/** Parses a lock file. Returns null if the content is not in the expected format. */
function readHolder(content: string): Holder | null {
  const [, pid, boot, host] = /^(\d+) (\S+) (.+)\n$/.exec(content) ?? [];
  return pid === undefined ? null : { pid: Number(pid), boot: boot!, host: host! };
}

async function bootId(): Promise<string> {
  return (await readFile(BOOT_ID_PATH, 'utf8').catch(() => '')).trim() || '-';
}

/** Tries to take the lock. Hard-linking a complete file ensures that no process ever reads an empty lock. */
async function take(path: string, { pid, boot, host }: Holder): Promise<boolean> {
  const draft = `${path}.${host}.${pid}`;
  try {
    await writeFile(draft, `${pid} ${boot} ${host}\n`);
    await link(draft, path);
    return true;
  } catch (error) {
    if (codeOf(error) === 'EEXIST') return false;
    throw error;
  } finally {
    await rm(draft, { force: true });
  }
}

/** Returns the content of the lock file, or null if it does not exist. */
async function contentOf(path: string): Promise<string | null> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return null;
    throw error;
  }
}

/**
 * Whether the holder of a lock may still be running. Process IDs are reused after a reboot, and a restarted
 * container often gets the same ID as before.
 */
async function mayRun({ pid, boot, host }: Holder, self: Holder, path: string): Promise<boolean> {
  if (host !== self.host) return isTouched(path);
  if (boot !== self.boot || pid === self.pid || (await isZombie(pid))) return false;
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return codeOf(error) === 'EPERM';
  }
}

/** Whether a lock changes within `SILENCE_MS`. The hosts' clocks need not agree. */
async function isTouched(path: string): Promise<boolean> {
  const first = await modifiedAtMs(path);
  for (let ms = 0; ms < SILENCE_MS; ms += LOCK_POLL_MS) {
    await setTimeout(LOCK_POLL_MS);
    const latest = await modifiedAtMs(path);
    if (latest !== first) return latest !== null;
  }
  return false;
}

/** Opens the file, because NFS caches the result of a plain `stat` for up to a minute. */
async function modifiedAtMs(path: string): Promise<number | null> {
  const file = await open(path).catch(() => null);
  return file && (await file.stat().finally(() => file.close())).mtimeMs;
}

/** Whether a process has exited without being reaped, as orphans do in a container with no init process. Linux only. */
async function isZombie(pid: number): Promise<boolean> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => '');
  // The state follows the command name, which is in parentheses and may contain any character.
  return stat.startsWith(') Z', stat.lastIndexOf(')'));
}

/**
 * Removes a stale lock. Two processes may try this at once, so the file is first renamed, and is restored if it turns
 * out to be the other process's new lock.
 */
async function removeStale(path: string, content: string): Promise<void> {
  const aside = `${path}.${hostname()}.${process.pid}.stale`;
  try {
    await rename(path, aside);
    if ((await contentOf(aside)) !== content) await link(aside, path).catch(() => {});
    await rm(aside, { force: true });
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error;
  }
}

function inUse(path: string, { pid, host }: Holder): MurmurError {
  const hint = `give each peer its own --state folder, or delete ${path} if that process is no longer running`;
  return stateError(path, `the folder is in use by process ${pid} on ${host}`, hint);
}

function codeOf(error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException).code;
}
