import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { DEFAULT_CHECKPOINT_SECONDS } from '../../peer/engine/checkpointer.ts';
import type { Responses } from '../../runner/sidecar/messages.ts';
import type { LoopTensor } from './loop-tensors.ts';
import { loadTensors, writeTensors } from './model-file.ts';

/** The disk and the clock of the machine that a loop runs on. */
export interface BufferStorage {
  nowMs(): number;
  write(path: string, tensors: readonly LoopTensor[]): Promise<void>;
  /** Leaves the tensors as they are if there is no such file. */
  load(path: string, tensors: readonly LoopTensor[]): Promise<void>;
  remove(path: string): Promise<void>;
}

export const fileStorage: BufferStorage = {
  nowMs: () => performance.now(),
  write: (path, tensors) => writeTensors(path, tensors, { fingerprint: '', grids: {} }, true),
  async load(path, tensors) {
    if (existsSync(path)) await loadTensors(tensors, path);
  },
  remove: (path) => rm(path, { force: true }),
};

/** Checkpoints a model's buffers, such as the statistics of batch norm, beside the peer's own checkpoint. */
export class BufferFile {
  readonly #storage: BufferStorage;
  readonly #path: string;
  readonly #tensors: () => readonly LoopTensor[];
  #nextMs = 0;

  private constructor(storage: BufferStorage, path: string, tensors: () => readonly LoopTensor[]) {
    this.#storage = storage;
    this.#path = path;
    this.#tensors = tensors;
  }

  /** Restores the buffers if the peer has resumed. Returns null without a state folder, or without buffers. */
  static async open(
    storage: BufferStorage,
    state: Responses['join']['state'],
    all: () => readonly LoopTensor[],
  ): Promise<BufferFile | null> {
    const tensors = () => all().filter(({ role }) => role === 'buffer');
    if (state === null || tensors().length === 0) return null;
    const path = join(state.folder, 'buffers.mur');
    await (state.isRestored ? storage.load(path, tensors()) : storage.remove(path));
    return new BufferFile(storage, path, tensors);
  }

  get isDue(): boolean {
    return this.#storage.nowMs() >= this.#nextMs;
  }

  save(): Promise<void> {
    this.#nextMs = this.#storage.nowMs() + 1000 * DEFAULT_CHECKPOINT_SECONDS;
    return this.#storage.write(this.#path, this.#tensors());
  }
}
