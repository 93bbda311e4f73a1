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
  /** The weights after a step that seems to have undone a sync, and the size of that sync, until the next step. */
  #suspect: { readonly weights: number[]; readonly moved: number } | null = null;
  /** The furthest that a step has ended from the weights before it, or before the sync that preceded it. */
  #furthest = 0;
  #hasStepped = false;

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
    const [sync, suspect, isFirst] = [this.#sync, this.#suspect, !this.#hasStepped];
    [this.#sync, this.#suspect, this.#hasStepped] = [null, null, true];
    const earlier = suspect?.weights ?? sync?.before;
    if (earlier === undefined) return;
    const stepped = await sampleOf(weights);
    this.#furthest = Math.max(this.#furthest, Math.hypot(...changesOf(earlier, stepped)));
    const moved = suspect?.moved ?? normOf(changesOf(earlier, sync!.after));
    if (!(moved > FACTOR * this.#furthest)) return;
    // On a straight path, a sync can take back just one step, which the next repeats. The one after that tells.
    // The first step cannot wait for that, because it must not be published if it has undone the join.
    if (suspect === null && !isFirst) {
      this.#suspect = { weights: stepped, moved };
      return;
    }
    throw configError(
      'optimizer',
      'a step restored the weights from before the last sync, which would undo the training of other peers',
      'if the optimizer keeps its own copy of the weights, pass that copy as tensors',
    );
  }
}

function changesOf(from: readonly number[], to: readonly number[]): number[] {
  return to.map((value, k) => value - from[k]!).filter((change) => change !== 0);
}

function normOf(changes: readonly number[]): number {
  return changes.length < MIN_MOVED ? 0 : Math.hypot(...changes);
}
