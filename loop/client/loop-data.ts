import { configError, stateError } from '../../src/support/errors.ts';
import type { Responses } from '../process/messages.ts';
import type { LoopProgress } from './loop-progress.ts';
import type { Membership } from './membership.ts';
import { type Passes, SplitData } from './passes.ts';
import { splitArray, splitAsyncStream, splitStream } from './split.ts';
import type { SwarmParts } from './swarm-parts.ts';

/** Splits a loop's data, and refuses to resume a run on other data or without its position. */
export class LoopData {
  readonly account: SplitData;
  /** Whether the loop has split data, which all peers therefore have. */
  isShared = false;
  /** Whether the loop has resumed, and has so far neither taken a step nor asked how far the run has come. */
  isUnawareOfResuming: boolean;
  readonly #parts: SwarmParts;
  readonly #membership: Membership;
  readonly #progress: LoopProgress;
  readonly #folder: string;
  /** The latest split of each data set. */
  readonly #splits = new WeakMap<object, { readonly passes: Passes; readonly seed: number }>();

  constructor(parts: SwarmParts, membership: Membership, progress: LoopProgress, joined: Responses['join']) {
    this.#parts = parts;
    this.#membership = membership;
    this.#progress = progress;
    this.#folder = joined.state?.folder ?? '';
    this.account = new SplitData(joined.deal, joined.progress !== null || parts.hasOwnCheckpoint);
    this.isUnawareOfResuming = Boolean(joined.state?.isRestored) && joined.step > 0 && !this.account.skipsEpochs;
  }

  /** See `Swarm.split`. */
  split<T>(data: ArrayLike<T> | Iterable<T> | AsyncIterable<T>, seed: number): Iterable<T> | AsyncIterable<T> {
    this.isShared = true;
    if ('length' in data && (data.length === 0 || 0 in data)) {
      if (!this.#splits.has(data)) this.#requireSameData(data);
      return splitArray(data, this.#passesOver(data, data.length, seed), seed);
    }
    if (Symbol.iterator in data) return splitStream(data, this.#passesOver(data, 0, seed));
    if (Symbol.asyncIterator in data) return splitAsyncStream(data, this.#passesOver(data, 0, seed));
    throw configError(
      'data',
      'is neither an array nor an iterable',
      'select the samples with swarm.shard and swarm.peers',
    );
  }

  /** Call after the first step of a loop that is unaware of resuming. Throws STATE_UNUSABLE. */
  requirePosition(): void {
    this.isUnawareOfResuming = false;
    const { repetition } = this.account;
    if (repetition === null) return;
    const hint =
      'compute where to go on from swarm.steps; in a new run, split once and step while you iterate over the share';
    throw stateError(
      this.#folder,
      `holds step ${this.#progress.steps}, but the loop would repeat its data: ${repetition}`,
      hint,
    );
  }

  /** A loop that splits the same data in each epoch goes on with the next epoch of its earlier share. */
  #passesOver(data: object, size: number, seed: number): Passes {
    const earlier = this.#splits.get(data);
    const continues = earlier?.seed === seed && earlier.passes.size === size && earlier.passes.hasTrained;
    const passes = continues ? earlier.passes : this.account.add(size);
    this.#splits.set(data, { passes, seed });
    return passes;
  }

  #requireSameData(items: ArrayLike<unknown>): void {
    const difference = this.#parts.buffers?.data.add(items, !this.#parts.hasOwnCheckpoint);
    if (!difference) return;
    void this.#membership.leaveBecause('its data has changed');
    const hint = `restore that data, and seed any shuffle of it; use an empty state folder for a new run, or pass step: ${this.#progress.steps} to continue this one on the new data`;
    throw stateError(this.#folder, `holds a run on other data (${difference})`, hint);
  }
}
