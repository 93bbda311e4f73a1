import { randomUUID } from 'node:crypto';
import { link, open, readFile, rename, rm, utimes, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { setTimeout } from 'node:timers/promises';

/** On Linux, this file holds an ID that changes with every boot. */
const BOOT_ID_PATH = '/proc/sys/kernel/random/boot_id';
export const LOCK_POLL_MS = 100;
/** The holder of a lock touches it at this interval. One on another host counts as dead after it has missed ten. */
const HEARTBEAT_MS = 1_000;
const SILENCE_MS = 10 * HEARTBEAT_MS;

/** A lock among processes, which may be on hosts that share a file system. */
export class FileLock {
  readonly #path: string;
  readonly #heartbeat: NodeJS.Timeout;

  private constructor(path: string) {
    this.#path = path;
    // The holder's next write reports a folder that cannot be written.
    const touch = () => utimes(path, new Date(), new Date()).catch(() => {});
    this.#heartbeat = setInterval(touch, HEARTBEAT_MS).unref();
  }

  /** Returns null if the lock file exists. */
  static async tryAcquire(path: string): Promise<FileLock | null> {
    return (await take(path, await ownProcess())) ? new FileLock(path) : null;
  }

  /** Returns the process that holds a lock, or null if there is none. It removes the lock of a dead process. */
  static async holderOf(path: string): Promise<Holder | null> {
    const content = await contentOf(path);
    if (content === null) return null;
    const holder = readHolder(content);
    if (holder !== null && (await mayRun(holder, await ownProcess(), path))) return holder;
    await removeStale(path, content);
    return null;
  }

  async release(): Promise<void> {
    clearInterval(this.#heartbeat);
    await rm(this.#path, { force: true });
  }
}

/** The process that holds a lock. */
export interface Holder {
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

async function ownProcess(): Promise<Holder> {
  const boot = (await readFile(BOOT_ID_PATH, 'utf8').catch(() => '')).trim() || '-';
  return { pid: process.pid, boot, host: hostname() };
}

/** Tries to take the lock. Hard-linking a complete file ensures that no process ever reads an empty lock. */
async function take(path: string, { pid, boot, host }: Holder): Promise<boolean> {
  const draft = `${path}.${randomUUID()}`;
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
  // A pod that replaces one on a lost node has its host name, and that one may still run.
  if (host !== self.host || boot !== self.boot) return isTouched(path);
  if (pid === self.pid || (await isZombie(pid))) return false;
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

function codeOf(error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException).code;
}
