import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { isFailure, type MurmurError, stateError } from '../../src/support/errors.ts';
import { formatBytes } from '../../src/support/format.ts';
import { type Disk, DRAFT_PREFIX } from '../../src/system/disk.ts';
import type { Holder } from '../../src/system/file-lock.ts';
import { FileLock, LOCK_POLL_MS } from '../../src/system/file-lock.ts';
import { makePrivateFolder, privateDisk } from '../../src/system/private-files.ts';
import { requireSpace } from '../../src/system/reserved-space.ts';
import { explainWriteError } from '../../src/system/write-errors.ts';
import { type CheckpointStore, checkpointFile, withStateErrors } from './checkpoint-store.ts';

/** A generous limit. A private key takes about 70 bytes. */
const MAX_KEY_BYTES = 4096;

/**
 * The `--state` folder, which holds a peer's identity key and latest checkpoint across restarts. A lock file restricts
 * the folder to one process at a time. The lock of a dead process is taken over.
 */
export class StateFolder {
  readonly #disk: Disk;
  readonly #folder: string;
  readonly #lock: FileLock;
  readonly checkpoints: CheckpointStore;

  private constructor(disk: Disk, folder: string, lock: FileLock) {
    this.#disk = disk;
    this.#folder = folder;
    this.checkpoints = checkpointFile(disk, folder);
    this.#lock = lock;
  }

  /**
   * Creates the folder if needed and locks it. Throws STATE_UNUSABLE if it is locked or not writable.
   *
   * @param waitMs how long to wait for another process to release the lock
   */
  static async open(disk: Disk, folder: string, waitMs = 0): Promise<StateFolder> {
    await makeStateFolder(folder);
    try {
      const lock = await acquireLock(folder, waitMs);
      const drafts = (await readdir(folder)).filter((name) => name.startsWith(DRAFT_PREFIX));
      for (const name of drafts) await rm(join(folder, name), { recursive: true, force: true });
      return new StateFolder(privateDisk(disk), folder, lock);
    } catch (error) {
      throw isFailure(error) ? error : unusable(folder, error);
    }
  }

  /** Returns the stored identity key. If there is none, generates one with `draw` and stores it. */
  async key<T>({ draw, read }: { draw: () => Promise<Uint8Array>; read: (bytes: Uint8Array) => T }): Promise<T> {
    const path = join(this.#folder, 'identity.key');
    let bytes = await withStateErrors(path, this.#disk.read(path, MAX_KEY_BYTES));
    if (bytes === null) {
      bytes = await draw();
      await withStateErrors(path, this.#disk.replace(path, bytes));
    }
    try {
      return read(bytes);
    } catch {
      throw stateError(path, 'is not a valid private key', 'use an empty --state folder to join as a new peer');
    }
  }

  /** Throws STATE_UNUSABLE if the folder has no room for the residual, which is part of every checkpoint. */
  async requireSpace(parameters: number): Promise<void> {
    const bytes = Float32Array.BYTES_PER_ELEMENT * parameters;
    await requireSpace(this.#folder, bytes).catch((error: unknown) => {
      throw unusable(this.#folder, error, `cannot hold a checkpoint of over ${formatBytes(bytes)}`);
    });
  }

  close(): Promise<void> {
    return this.#lock.release();
  }
}

/** Creates a state folder that only its owner can read. Throws STATE_UNUSABLE. */
export async function makeStateFolder(folder: string): Promise<void> {
  await makePrivateFolder(folder).catch((error: unknown) => {
    throw unusable(folder, error);
  });
}

function unusable(folder: string, error: unknown, problem = 'cannot be used'): MurmurError {
  const { cause, hint } = explainWriteError(error, folder, 'use a different --state folder');
  return stateError(folder, `${problem} (${cause})`, hint);
}

async function acquireLock(folder: string, waitMs: number): Promise<FileLock> {
  const deadlineMs = performance.now() + waitMs;
  const path = join(folder, 'lock');
  for (;;) {
    const lock = await FileLock.tryAcquire(path);
    if (lock !== null) return lock;
    const holder = await FileLock.holderOf(path);
    if (holder === null) continue;
    if (performance.now() >= deadlineMs) throw inUse(path, holder);
    await setTimeout(LOCK_POLL_MS);
  }
}

function inUse(path: string, { pid, host }: Holder): MurmurError {
  const hint = `give each peer its own --state folder, or delete ${path} if that process is no longer running`;
  return stateError(path, `the folder is in use by process ${pid} on ${host}`, hint);
}
