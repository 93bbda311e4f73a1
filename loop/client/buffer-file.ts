import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { DEFAULT_CHECKPOINT_SECONDS } from '../../peer/engine/checkpointer.ts';
import { MurmurError, stateError } from '../../src/support/errors.ts';
import type { Responses } from '../process/messages.ts';
import { DataRecord } from './data-record.ts';
import { type LoopTensor, sizeOf } from './loop-tensors.ts';
import { readTensors, writeTensors } from './model-file.ts';
import { type OptimizerLike, optimizerTensors, restoreOptimizer, type StoredTensor } from './optimizer-state.ts';

/** The loop waits while the file is written, so that may take only this fraction of the time. */
const MAX_WRITING_SHARE = 1 / 20;

/** The disk and the clock of the machine that a loop runs on. */
export interface BufferStorage {
  nowMs(): number;
  write(path: string, tensors: readonly StoredTensor[]): Promise<void>;
  /** Returns nothing if there is no such file. */
  read(path: string): Promise<StoredTensor[]>;
  remove(path: string): Promise<void>;
}

export const fileStorage: BufferStorage = {
  nowMs: () => performance.now(),
  write: (path, tensors) => writeTensors(path, tensors, { fingerprint: '', grids: {} }, true),
  read: async (path) => (existsSync(path) ? readTensors(path) : []),
  remove: (path) => rm(path, { force: true }),
};

/** Checkpoints a model's buffers, such as the statistics of batch norm, its optimizer and the record of its data, beside the peer's own checkpoint. */
export class BufferFile {
  readonly data = new DataRecord();
  readonly #storage: BufferStorage;
  readonly #path: string;
  readonly #tensors: () => Promise<readonly StoredTensor[]>;
  #nextMs = 0;

  private constructor(storage: BufferStorage, path: string, tensors: () => Promise<readonly StoredTensor[]>) {
    this.#storage = storage;
    this.#path = path;
    this.#tensors = tensors;
  }

  /** Restores them if the peer has resumed. Returns null without a state folder. Throws STATE_UNUSABLE. */
  static async open(
    storage: BufferStorage,
    state: Responses['join']['state'],
    all: () => readonly LoopTensor[],
    optimizer: () => OptimizerLike | undefined = () => undefined,
  ): Promise<BufferFile | null> {
    if (state === null) return null;
    const buffers = () => all().filter(({ role }) => role === 'buffer');
    const path = join(state.folder, 'buffers.mur');
    if (!state.isRestored) await storage.remove(path);
    const stored = await storage.read(path).catch(() => {
      throw stateError(path, 'is corrupt or was written by a later release', 'delete this file to resume without it');
    });
    for (const buffer of buffers()) {
      const saved = stored.find((each) => each.name === buffer.name && sizeOf(each) === sizeOf(buffer));
      if (saved !== undefined) await buffer.write(async (values) => values.set(await saved.read()));
    }
    const current = optimizer();
    if (current !== undefined) await restoreOptimizer(current, stored);
    const file = new BufferFile(storage, path, async () => [...buffers(), ...(await optimizerTensors(optimizer()))]);
    await file.data.restore(stored);
    return file;
  }

  get isDue(): boolean {
    return this.data.hasChanged || this.#storage.nowMs() >= this.#nextMs;
  }

  /** Returns SAVE_FAILED if the file cannot be written. */
  async save(): Promise<MurmurError | null> {
    const beganMs = this.#storage.nowMs();
    this.data.hasChanged = false;
    try {
      const tensors = [...(await this.#tensors()), ...this.data.tensors];
      if (tensors.length > 0) await this.#storage.write(this.#path, tensors);
      return null;
    } catch (error) {
      const problem = `cannot be written (${error instanceof Error ? error.message : error})`;
      const hint = 'free up disk space, or use another state folder';
      return new MurmurError({ code: 'SAVE_FAILED', path: this.#path, problem, hint });
    } finally {
      const spentMs = this.#storage.nowMs() - beganMs;
      this.#nextMs = beganMs + Math.max(1000 * DEFAULT_CHECKPOINT_SECONDS, spentMs / MAX_WRITING_SHARE);
    }
  }
}
