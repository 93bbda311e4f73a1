import type { CodedUpdate } from '../../../src/codecs/rate-encoder.ts';
import type { CodecContext, UpdateCodec } from '../../../src/codecs/update-codec.ts';
import { addScaled, writeFloats } from '../../../src/kernels/elementwise.ts';
import { allocateFloats, inlinePool, type JobPool } from '../../../src/kernels/job-pool.ts';
import { adviseHugePages } from '../../../src/kernels/workspace.ts';
import { addInUnits, type Delta, deltaNorm, type Range } from '../../../src/sum/delta.ts';
import { fixedPointValues, isWithin, requireRange } from '../../../src/sum/fixed-point.ts';
import { isOf, type OriginKey, type PeerName, peerOf } from '../../../src/sum/origin.ts';
import { type AddedDelta, ReplicatedSum, type SumSnapshot, type Update } from '../../../src/sum/replicated-sum.ts';
import type { UpdateOrder } from '../../../src/sum/version-vector.ts';
import { ReturnedUpdates } from './returned-updates.ts';

/** The part of an accumulator that a checkpoint saves. */
export interface AccumulatorState {
  readonly sum: SumSnapshot;
  readonly residual: Float32Array;
  /** Tracks which of this peer's earlier updates may still be in the residual. See `ReturnedUpdates`. */
  readonly abandoned: readonly (readonly [OriginKey, number])[];
  readonly returned: readonly (readonly [OriginKey, number])[];
}

export interface AccumulatorInit {
  /** The value of one fixed-point step. */
  readonly unit: number;
  /** The origin that this accumulator publishes its updates under. */
  readonly origin: OriginKey;
  /** The seed of the fingerprint hash. It must be the same on all peers of a run. */
  readonly hashSeed: number;
  /** Whether the shared sum may leave the 32-bit range. See `Carries`. Defaults to false. */
  readonly hasCarries?: boolean;
  /** The pool whose jobs write the residual. Defaults to none. */
  readonly pool?: JobPool;
}

const NO_HISTORY = { restored: false, abandoned: [], returned: [] };

/**
 * Accumulates one peer's steps and all peers' updates, with error feedback.
 *
 * It holds two vectors of the same length. The shared sum is the initial weights plus every published update, in
 * fixed point. The residual accumulates the optimizer steps that this peer has taken but not yet published, already
 * multiplied by the contribution factor.
 *
 * Publishing moves values from the residual to the shared sum, so `sum * unit + residual` stays constant up to float
 * rounding. Anything that an update omits (other partitions, entries below the top-k threshold, quantization error)
 * stays in the residual for a later update. One buffer thus provides both error feedback and Ako's gradient
 * accumulation. See docs/concepts/exchange.md.
 */
export class Accumulator {
  readonly sum: ReplicatedSum;
  /** Only this folder may use it, or `sum.values`. */
  readonly residual: Float32Array;
  readonly unit: number;
  /** Whether the residual holds the merge of a network split, which has not been published yet. */
  holdsMerge = false;
  #origin: OriginKey;
  readonly #peer: PeerName;
  #history = new ReturnedUpdates(NO_HISTORY);

  /** Takes ownership of `start`, the initial weights in fixed point. */
  constructor(start: Int32Array, init: AccumulatorInit) {
    adviseHugePages(start);
    this.sum = new ReplicatedSum(start, init.hashSeed, init.hasCarries);
    this.residual = allocateFloats(init.pool ?? inlinePool, start.length);
    adviseHugePages(this.residual);
    this.unit = init.unit;
    this.#origin = init.origin;
    this.#peer = peerOf(init.origin);
  }

  /** The origin that this accumulator currently publishes its updates under. */
  get origin(): OriginKey {
    return this.#origin;
  }

  /** Restores the state that an earlier process of this peer saved. The accumulator keeps its own, new origin. */
  restore({ sum, residual, abandoned, returned }: AccumulatorState): void {
    this.sum.adopt(sum);
    // A large residual is read in place.
    if (residual !== this.residual) this.residual.set(residual);
    // The updates in the checkpoint's shared sum were already subtracted from its residual, so mark them as handled.
    const inSum = sum.vector.filter(([origin]) => this.isFormer(origin));
    this.#history = new ReturnedUpdates({ restored: true, abandoned, returned: [...returned, ...inSum] });
  }

  /** Returns the state to checkpoint. The arrays are not copied. */
  state(): AccumulatorState {
    const { sum, residual } = this;
    const { abandoned, returned } = this.#history;
    return { sum: sum.snapshot(), residual, abandoned, returned };
  }

  /**
   * Adds a received update to the shared sum if it is next in sequence, and returns its position in that sequence. If
   * this peer published the update under an earlier origin, the update is also removed from the residual.
   */
  apply(update: Update): UpdateOrder {
    const { origin, to, delta } = update;
    const order = this.sum.apply(update);
    if (order === 'next' && this.isFormer(origin)) {
      this.#history.onReturned(origin, to, delta, this.residual, this.unit);
    }
    return order;
  }

  /**
   * Replaces the shared sum with another peer's snapshot, and returns whether the residual was discarded.
   *
   * The snapshot may include updates of this peer that are also still in the residual. They cannot be separated from
   * the rest of the residual, so the whole residual is discarded to avoid publishing them twice.
   */
  adopt(snapshot: SumSnapshot): boolean {
    const holdsResidual = snapshot.vector.some(
      ([origin, sequence]) => this.isFormer(origin) && this.#history.mayBeInResidual(origin, sequence),
    );
    this.sum.adopt(snapshot);
    if (holdsResidual) this.discardResidual();
    return holdsResidual;
  }

  /** Discards everything that has not been published, including earlier updates that were put back in the residual. */
  discardResidual(): void {
    this.residual.fill(0);
    this.holdsMerge = false;
    this.#history = new ReturnedUpdates(NO_HISTORY);
  }

  /**
   * Switches to the origin `next` after adopting a snapshot that lacks some of this peer's updates. Those updates go
   * back into the residual so that they are published again.
   *
   * @param above The sequence number just before the first of `deltas`.
   * @param deltas The updates to put back.
   */
  abandonOrigin(above: number, deltas: Iterable<Delta>, next: OriginKey): void {
    for (const delta of deltas) addInUnits(this.residual, delta, this.unit);
    this.#history.recordAbandoned(this.#origin, above);
    this.#origin = next;
  }

  /** Records that the updates of a former origin after the sequence number `above` are back in the residual. */
  abandonFormer(origin: OriginKey, above: number): void {
    this.#history.recordAbandoned(origin, above);
  }

  get size(): number {
    return this.residual.length;
  }

  /** Adds a change of the weights to the residual. The default exchange writes the residual in place instead. */
  accumulate(change: Float32Array, factor: number): void {
    addScaled(this.residual, change, factor);
  }

  /** Adds a multiple of an update to the residual. */
  accumulateUpdate(delta: Delta, factor: number): void {
    addInUnits(this.residual, delta, factor * this.unit);
  }

  scaleResidual(factor: number, range?: Range): void {
    const part = this.residual.subarray(range?.low, range?.high);
    addScaled(part, part, factor - 1);
  }

  /** Zeroes the residual where a mask that begins at `offset` is zero. */
  maskResidual(mask: Uint8Array, offset: number): void {
    const part = this.residual.subarray(offset);
    for (let i = 0; i < mask.length; i++) part[i]! *= mask[i]!;
  }

  copyResidual(range?: Range): Float32Array {
    return this.residual.slice(range?.low, range?.high);
  }

  /** Returns the residual in fixed point. */
  roundResidual(): Int32Array {
    return fixedPointValues(this.residual, this.unit);
  }

  /** Encodes the given entries of the residual, or all in the range. The residual does not change. */
  encode(codec: UpdateCodec, positions: Uint32Array | null, part: Omit<CodecContext, 'unit'>): CodedUpdate {
    return { code: codec.id, ...codec.encode(this.residual, positions, { ...part, unit: this.unit }) };
  }

  /**
   * Moves one of this peer's updates from the residual to the shared sum, and returns its sequence number. `delta`
   * holds the decoded values that receivers will add, so the quantization error stays in the residual.
   */
  publish(delta: AddedDelta): number {
    const from = this.sum.vector.get(this.origin);
    this.sum.apply({ origin: this.origin, from, to: from + 1, delta });
    if (delta.added === undefined) addInUnits(this.residual, delta, -this.unit);
    return from + 1;
  }

  /** Whether this peer published under `origin` in the past, for example before a restart. */
  isFormer(origin: OriginKey): boolean {
    return origin !== this.#origin && isOf(origin, this.#peer);
  }

  /** Writes `shared weights + lookahead * residual` to `into` as float32. */
  readShared(into: Float32Array, lookahead = 0): void {
    writeFloats(into, this.sum.values, this.unit);
    if (lookahead !== 0) addScaled(into, this.residual, lookahead);
  }

  copySum(into: Int32Array = new Int32Array(this.size)): SumSnapshot {
    into.set(this.sum.values);
    return { ...this.sum.snapshot(), values: into };
  }

  sumNorm(): number {
    return deltaNorm(this.sum);
  }

  isSumWithin(bound: number): boolean {
    return isWithin(this.sum.values, bound);
  }

  /** Throws TRAINING_DIVERGED if a weight is close to overflowing the fixed-point range. */
  requireRange(): void {
    requireRange(this.sum.values);
  }
}
