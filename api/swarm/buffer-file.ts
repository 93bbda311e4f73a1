import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { DEFAULT_CHECKPOINT_SECONDS } from '../../peer/engine/checkpointer.ts';
import type { Responses } from '../../runner/sidecar/messages.ts';
import type { LoopTensor } from './loop-tensors.ts';
import { loadTensors, writeTensors } from './model-file.ts';

/** Checkpoints a model's buffers, such as the statistics of batch norm, beside the peer's own checkpoint. */
export class BufferFile {
  readonly #path: string;
  readonly #tensors: () => readonly LoopTensor[];
  #nextMs = 0;

  private constructor(path: string, tensors: () => readonly LoopTensor[]) {
    this.#path = path;
    this.#tensors = tensors;
  }

  /** Restores the buffers if the peer has resumed. Returns null without a state folder, or without buffers. */
  static async open(state: Responses['join']['state'], all: () => readonly LoopTensor[]): Promise<BufferFile | null> {
    const tensors = () => all().filter(({ role }) => role === 'buffer');
    if (state === null || tensors().length === 0) return null;
    const path = join(state.folder, 'buffers.mur');
    if (!state.isRestored) await rm(path, { force: true });
    else if (existsSync(path)) await loadTensors(tensors(), path);
    return new BufferFile(path, tensors);
  }

  get isDue(): boolean {
    return performance.now() >= this.#nextMs;
  }

  save(): Promise<void> {
    this.#nextMs = performance.now() + 1000 * DEFAULT_CHECKPOINT_SECONDS;
    return writeTensors(this.#path, this.#tensors(), { fingerprint: '', grids: {} }, true);
  }
}
