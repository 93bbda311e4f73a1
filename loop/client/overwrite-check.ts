import { configError } from '../../src/support/errors.ts';
import type { LoopTensor } from './loop-tensors.ts';
import { sampleOf } from './weight-sample.ts';

/** With fewer entries, a step can undo a sync by chance. */
const MIN_MOVED = 32;
/** A step has undone a sync if it ends this many times closer to the weights before it than the sync moved them. */
const FACTOR = 8;

/** Detects a loop that keeps its own copy of the weights, and overwrites what each sync has brought from the swarm. */
export class OverwriteCheck {
  /** A sample of the weights before and after the last sync. It is null once the next step has been checked. */
  #sync: { readonly before: number[]; readonly after: number[] } | null = null;
  /** The furthest that a step has ended from the weights before the sync. */
  #furthest = 0;

  /** A sample of the weights as the last sync has left them. It is available until the next step. */
  get synced(): readonly number[] {
    return this.#sync!.after;
  }

  /** Runs an action that overwrites the weights. */
  async around(weights: readonly LoopTensor[], action: () => Promise<void>): Promise<void> {
    const before = await sampleOf(weights);
    await action();
    this.#sync = { before, after: await sampleOf(weights) };
  }

  /** Call after each step. Throws CONFIG_INVALID. */
  async check(weights: readonly LoopTensor[]): Promise<void> {
    if (this.#sync === null) return;
    const { before, after } = this.#sync;
    this.#sync = null;
    const fromBefore = (values: number[]) => values.map((value, k) => value - before[k]!);
    const moved = fromBefore(after).filter((change) => change !== 0);
    this.#furthest = Math.max(this.#furthest, Math.hypot(...fromBefore(await sampleOf(weights))));
    if (moved.length < MIN_MOVED || !(Math.hypot(...moved) > FACTOR * this.#furthest)) return;
    throw configError(
      'optimizer',
      'a step restored the weights from before the last sync, which would undo the training of other peers',
      'if the optimizer keeps its own copy of the weights, pass that copy as tensors',
    );
  }
}
