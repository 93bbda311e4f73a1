import { entriesBefore, extentOf } from '../../../src/codecs/gaps.ts';
import type { CompressionPlan } from '../../../src/compression/named/plan.ts';
import type { WeightTerms } from '../../../src/compression/named/refresh-jobs.ts';
import { ReplicaCompressor } from '../../../src/compression/named/replica-compressor.ts';
import { magnitudeRange } from '../../../src/kernels/dead-zone.ts';
import { addScaled, sharedWeights } from '../../../src/kernels/elementwise.ts';
import { allocateFloats, type JobPool } from '../../../src/kernels/job-pool.ts';
import type { RowScaling } from '../../../src/kernels/vectors.ts';
import { adviseHugePages, sliceOf } from '../../../src/kernels/workspace.ts';
import { chunksOf, type Delta, type Range } from '../../../src/sum/delta.ts';
import {
  type Placed,
  SLICE_SIZE,
  type TensorLayout,
  tensorIndexAt,
  tensorSlices,
} from '../../../src/sum/tensor-layout.ts';
import { asBytes } from '../../../src/support/bytes.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import type { SlicedTask } from '../../../src/support/sliced-task.ts';
import type { Region } from '../region.ts';
import type { SyncedTensor } from '../synced-tensor.ts';
import { type EntrySums, UpdateQueue } from '../update-queue.ts';
import type { Accumulator } from './accumulator.ts';
import type { VectorViews } from './block-vectors.ts';
import { ChunkChange } from './chunk-change.ts';
import { type Collected, collectEntries, type SparsePiece } from './collect-entries.ts';
import {
  type Destination,
  deliver,
  type Finishing,
  type HalfPart,
  handOutJob,
  narrowJob,
  prunedStepsJob,
} from './hand-out.ts';

/** The maximum number of values in a chunk. The main thread processes one chunk at a time. */
export const CHUNK_VALUES = 2 ** 18;

/**
 * Allocates a buffer for chunks that starts about half a 4 KiB page into its allocation. The shift avoids a slow case
 * on AMD processors: the OS copies six times more slowly if the destination's offset within its page is just above the
 * source's.
 */
export function createChunk(values = CHUNK_VALUES): Float32Array {
  const shift = 500;
  return new Float32Array(shift + Math.min(values, CHUNK_VALUES)).subarray(shift);
}

/** The most weights that one job computes for the loop. */
export const JOB_VALUES = 2 ** 20;

type Part = Range & { readonly tensor: Placed<SyncedTensor> };

export interface ReplicaWeightsComponents {
  readonly accumulator: Accumulator;
  readonly pool: JobPool;
  /**
   * Returns the initial weights, which peers agree on before training. This field is null if the shared sum includes
   * the initial weights.
   */
  readonly start: (() => Region) | null;
}

/** The terms that the learning rule contributes to the loop's next weights. See the formula at `ReplicaWeights`. */
export interface HandOutTerms {
  readonly lookaheadAt: (position: number) => RowScaling;
  /** Whether the current sync skips some rows of the tensor at a position. */
  readonly isSparseAt: (position: number) => boolean;
  readonly shiftOf: (range: Range) => Float32Array | null;
}

/**
 * Converts between a training loop's weights (the replica) and its peer's accumulator. The weights that the loop is given ("handed out")
 * are:
 *
 *     weights = start + shared sum + lookahead * residual - shift
 *
 * `start` is the initial weights. The learning rule's `shift` lasts for one pass, and is usually zero.
 *
 * If this peer compresses its replica, it prunes and quantizes these weights before handing them out. The loop's change
 * is measured from the handed-out weights, so masks and rounding never enter the residual.
 *
 * The shared sum, the residual and the handed-out weights take 12 bytes per parameter. `start` stays in a file.
 */
export class ReplicaWeights {
  readonly accumulator: Accumulator;
  readonly pool: JobPool;
  readonly #start: (() => Region) | null;
  readonly #layout: TensorLayout<SyncedTensor>;
  /**
   * The weights that the loop was last given. They are rounded to the loop's precision, so that rounding is never
   * mistaken for a training step.
   */
  readonly #handedOut: Float32Array;
  readonly #startChunk: Float32Array;
  /** Received updates that a streaming loop has not yet added to its weights. */
  readonly queue: UpdateQueue;
  /** Null unless this peer compresses its replica. */
  readonly compressor: ReplicaCompressor | null;
  /** The current phase of the `ReplicaSchedule`, if this peer compresses its replica. */
  phase = { isMixed: false, isDense: false, isPrivate: false };
  /** Whether the loop ends with the weights that it has uploaded last. */
  keepsLast = false;

  constructor(
    { accumulator, pool, start }: ReplicaWeightsComponents,
    layout: TensorLayout<SyncedTensor>,
    plan: CompressionPlan | null,
  ) {
    this.pool = pool;
    this.compressor = plan && new ReplicaCompressor(layout, plan, { pool, termsOf: (range) => this.#termsOf(range) });
    this.#start = start;
    this.#startChunk = createChunk(layout.size);
    this.#layout = layout;
    this.accumulator = accumulator;
    this.queue = new UpdateQueue(layout.size);
    this.#handedOut = allocateFloats(pool, layout.size);
    adviseHugePages(this.#handedOut);
    // Touch the memory now, because page faults would make the first pass several times slower. Skip this for models
    // larger than `SLICE_SIZE`, so that their frozen tensors take no memory.
    if (start !== null && layout.size <= SLICE_SIZE)
      for (const vector of [accumulator.residual, accumulator.sum.values]) vector.fill(0);
  }

  /** Returns what a job of the learning rule needs for a range. See `BlockVectors`. */
  viewsOf(range: Range): VectorViews {
    return { handedOut: this.#handedOutIn(range), residual: this.#residualIn(range) };
  }

  /** Returns the change from the handed-out weights to a chunk of the loop's weights. */
  changeTo(weights: Float32Array, offset: number): ChunkChange {
    return new ChunkChange(this.#handedOut.subarray(offset, offset + weights.length), weights, offset);
  }

  /** Copies a chunk of the loop's weights to memory of the pool, but without the steps of those that were pruned. */
  copyWithoutPrunedSteps(weights: Float32Array, offset: number, into: Float32Array): SlicedTask {
    return this.pool.forEach(this.#partsOf({ low: offset, high: offset + weights.length }), prunedStepsJob, {
      prepare: ({ tensor, low, high }) => ({
        into: into.subarray(low - offset, high - offset),
        after: weights.subarray(low - offset, high - offset),
        before: this.#handedOutIn({ low, high }),
        mask: this.compressor?.compressionOf(tensor.name).mask?.subarray(low - tensor.offset) ?? null,
      }),
    });
  }

  /**
   * Shrinks each entry of the residual so that `residual + queued updates` does not go beyond the loop's change. The
   * loop has not seen the queued updates, so it may have learned the same thing as their authors. Call this in the last
   * sync, where `residual = shareAt(position) * change`.
   */
  limitByQueued(range: Range, shareAt: (position: number) => number): void {
    const { residual, unit } = this.accumulator;
    this.queue.drain(range, (position, queued) => {
      const own = Math.abs(residual[position]!);
      const sign = Math.sign(residual[position]!);
      residual[position] = sign * Math.max(0, Math.min(own, own / shareAt(position) - sign * unit * queued));
    });
  }

  /** Clamps the residual so that publishing it cannot move the shared weights past the loop's final weights. */
  limitByLast({ low, high }: Range): void {
    const { residual } = this.accumulator;
    for (let offset = low; offset < high; offset += CHUNK_VALUES) {
      const shared = this.shared(offset, Math.min(CHUNK_VALUES, high - offset));
      for (let k = 0, at = offset; k < shared.length; k++, at++) {
        const sign = Math.sign(residual[at]!);
        residual[at] = sign * Math.max(0, Math.min(sign * residual[at]!, sign * (this.#handedOut[at]! - shared[k]!)));
      }
    }
  }

  /** Returns the distance of the shared weights from the loop's final weights, as a fraction of its whole change. */
  *gapToLast(): SlicedTask<number> {
    const { sum, unit } = this.accumulator;
    let [gap, change] = [0, 0];
    for (const { low, high } of chunksOf({ low: 0, high: this.#layout.size }, CHUNK_VALUES)) {
      const shared = this.shared(low, high - low);
      for (let at = low; at < high; at++) {
        const beyond = shared[at - low]! - this.#handedOut[at]!;
        gap += beyond ** 2;
        change += (unit * sum.values[at]! - beyond) ** 2;
      }
      yield;
    }
    return Math.sqrt(gap / change) || 0;
  }

  /** Returns by what multiple of an update the shared weights plus the residual lie beyond the loop's final weights. */
  overshootAlong(delta: Delta): number {
    const { positions, offset, values } = delta;
    const { residual, unit } = this.accumulator;
    let [along, energy] = [0, 0];
    for (const { low, high } of chunksOf(extentOf(delta), CHUNK_VALUES)) {
      const shared = this.shared(low, high - low);
      for (let k = entriesBefore(delta, low), end = entriesBefore(delta, high); k < end; k++) {
        const at = offset + (positions?.[k] ?? k);
        along += values[k]! * (shared[at - low]! + residual[at]! - this.#handedOut[at]!);
        energy += values[k]! ** 2;
      }
    }
    return energy === 0 ? 0 : along / (unit * energy);
  }

  /** Moves queued updates in `ranges` to `into`, as many as fit, for the loop to add to its weights. */
  collect(into: EntrySums, ranges: readonly Range[]): SlicedTask<Collected> {
    const { queue, compressor } = this;
    const targetOf = (tensor: number) => {
      const { name, offset, size, precision } = this.#layout.tensors[tensor]!;
      return {
        offset,
        precision,
        unit: this.accumulator.unit,
        handedOut: this.#handedOut.subarray(offset, offset + size),
        mask: compressor?.compressionOf(name).mask ?? null,
      };
    };
    return collectEntries({ queue, layout: this.#layout, pool: this.pool, targetOf }, ranges, into);
  }

  /** Reverts `collect` for entries that the loop did not add to its weights. */
  takeBackEntries({ positions, values }: EntrySums, pieces: readonly SparsePiece[]): void {
    let k = 0;
    for (const { tensor, count } of pieces) {
      const { offset } = this.#layout.tensors[tensor]!;
      for (const end = k + count; k < end; k++) this.#handedOut[offset + positions[k]!]! -= values[k]!;
    }
  }

  /** Subtracts `change` from the handed-out weights. Call this if the loop did not apply that change. */
  takeBack(change: Float32Array, offset: number): void {
    addScaled(this.#handedOut.subarray(offset, offset + change.length), change, -1);
  }

  /** Sets the residual to `fraction * (the loop's final weights - the shared weights)`. */
  moveTowardLast({ low, high }: Range, fraction: number): void {
    const { residual } = this.accumulator;
    for (let offset = low; offset < high; offset += CHUNK_VALUES) {
      const shared = this.shared(offset, Math.min(CHUNK_VALUES, high - offset));
      for (let k = 0; k < shared.length; k++)
        residual[offset + k] = fraction * (this.#handedOut[offset + k]! - shared[k]!);
    }
  }

  /** Copies a chunk of the weights that the loop was last given. */
  readHandedOut(into: Float32Array, offset: number): Float32Array {
    into.set(this.#handedOut.subarray(offset, offset + into.length));
    return into;
  }

  /** Like `readHandedOut`, but in 16 bits, for parts whose ranges count from `offset`. */
  readHalves(parts: readonly HalfPart[], offset: number, onRead: (halves: Uint16Array) => void): SlicedTask {
    return this.pool.forEach(parts, narrowJob, {
      prepare: ({ low, high, halves, precision }) => ({
        halves,
        floats: sliceOf(this.#handedOut, offset + low, offset + high),
        precision,
      }),
      conclude: (_, { halves }) => onRead(halves),
    });
  }

  /** Records a chunk of weights that the loop has loaded, so that they do not count as its change. */
  replaceHandedOut(weights: Float32Array, offset: number): void {
    this.#handedOut.set(weights, offset);
  }

  /** Computes the weights to train on next. */
  handOut(
    range: Range,
    { lookaheadAt, isSparseAt, shiftOf }: HandOutTerms,
    destination: Destination | null,
  ): SlicedTask {
    const { sum, unit } = this.accumulator;
    return this.pool.forEach(this.#partsOf(range), handOutJob, {
      prepare: (part) => ({
        ...this.#finishingOf(part, destination, range.low),
        start:
          this.#mappedBase(part) ??
          this.#readBase(
            part.low,
            isSparseAt(part.low) ? new Float32Array(part.high - part.low) : this.#handedOutIn(part),
          ),
        keepsPages: isSparseAt(part.low),
        sum: sum.values.subarray(part.low, part.high),
        residual: this.#residualIn(part),
        lookahead: lookaheadAt(part.low),
        shift: shiftOf(part),
        unit,
      }),
      conclude: (_, part) => {
        if (isSparseAt(part.low)) {
          const { skipped, columns, first } = lookaheadAt(part.low);
          this.queue.zero(part, (position) => skipped[Math.floor((first + position - part.low) / columns)] === 0);
        } else this.queue.drop(part);
      },
    });
  }

  /** Like `handOut`, but gives the loop the initial weights. */
  handOutStart(range: Range, destination: Destination | null): void {
    this.queue.drop(range);
    for (const part of this.#partsOf(range)) {
      this.#readStart(part.low, this.#handedOutIn(part));
      deliver(this.#finishingOf(part, destination, range.low));
    }
  }

  /** Returns the shared weights, which are the same bits on all peers that have applied the same updates. */
  shared(offset: number, count: number): Float32Array {
    const { sum, unit } = this.accumulator;
    const weights = this.#readBase(offset, this.#startChunk.subarray(0, count));
    sharedWeights(weights, sum.values.subarray(offset, offset + count), unit);
    return weights;
  }

  /**
   * Returns the loop's final weights: the shared weights plus any unpublished fine-tuning. The result is compressed if
   * this peer compresses its replica.
   */
  final(offset: number, count: number): Float32Array {
    if (this.keepsLast) return this.readHandedOut(this.#startChunk.subarray(0, count), offset);
    const weights = this.shared(offset, count);
    if (this.phase.isPrivate) addScaled(weights, this.#residualIn({ low: offset, high: offset + count }), 1);
    this.compressor?.compress(weights, offset);
    return weights;
  }

  /**
   * Returns one chunk of `initial weights + carries + change`. The carries are the part of the shared sum that
   * overflows 32 bits.
   */
  startPlus(change: Float32Array, offset: number, count: number): Float32Array {
    const weights = this.#readBase(offset, this.#startChunk.subarray(0, count));
    addScaled(weights, change.subarray(offset, offset + count), 1);
    return weights;
  }

  /**
   * Clears the residual and throws TRAINING_DIVERGED. Call this if the change in `weights`, or its norm, is not finite.
   * The residual is cleared because a checkpoint with a non-finite residual could not be resumed.
   */
  reject(weights: Float32Array, offset: number): never {
    this.accumulator.discardResidual();
    requireFiniteWeights(this.#layout, weights, offset);
    throw diverged(
      this.#layout,
      offset,
      weights.reduce((a, b) => (Math.abs(b) > Math.abs(a) ? b : a)),
    );
  }

  /** Returns the shared weights, plus the residual if this peer is fine-tuning without publishing. */
  #termsOf(range: Range): WeightTerms {
    const { sum, unit } = this.accumulator;
    return {
      start: this.#mappedBase(range) ?? this.#readBase(range.low, new Float32Array(range.high - range.low)),
      sum: sum.values.subarray(range.low, range.high),
      unit,
      residual: this.phase.isPrivate ? this.#residualIn(range) : null,
    };
  }

  #handedOutIn({ low, high }: Range): Float32Array {
    return this.#handedOut.subarray(low, high);
  }

  #residualIn({ low, high }: Range): Float32Array {
    return this.accumulator.residual.subarray(low, high);
  }

  /** Splits a range into parts, one per job. */
  #partsOf(range: Range): Part[] {
    return [...tensorSlices(this.#layout, range)].flatMap(({ tensor, ...slice }) =>
      chunksOf(slice, JOB_VALUES).map((part) => ({ tensor, ...part })),
    );
  }

  /** Call it when the part's job begins, because a refresh may change its compression. `whole` begins at `offset`. */
  #finishingOf({ tensor, low, high }: Part, whole: Destination | null, offset: number): Finishing {
    const compressor = this.phase.isDense ? null : this.compressor;
    return {
      weights: this.#handedOutIn({ low, high }),
      precision: tensor.precision,
      destination: whole && { ...whole, values: whole.values.subarray(low - offset, high - offset) },
      compression: compressor && { ...compressor.compressionOf(tensor.name), first: low - tensor.offset },
    };
  }

  /** Like `#readBase`, but returns a view of the memory-mapped file, or null if a copy is needed. */
  #mappedBase({ low, high }: Range): Float32Array | null {
    if (this.accumulator.sum.carries?.size) return null;
    const bytes = this.#start?.().content.mapped?.(
      Float32Array.BYTES_PER_ELEMENT * low,
      Float32Array.BYTES_PER_ELEMENT * high,
    );
    return bytes ? new Float32Array(bytes.buffer, bytes.byteOffset, high - low) : null;
  }

  /**
   * Reads `initial weights + carries` into `chunk`. The carries are the part of the shared sum that overflows 32 bits.
   * The caller adds the low 32 bits.
   */
  #readBase(offset: number, chunk: Float32Array): Float32Array {
    this.#readStart(offset, chunk);
    this.accumulator.sum.carries?.addTo(chunk, offset, this.accumulator.unit);
    return chunk;
  }

  #readStart(offset: number, chunk: Float32Array): Float32Array {
    if (this.#start === null) return chunk.fill(0);
    this.#start().content.readInto(asBytes(chunk), Float32Array.BYTES_PER_ELEMENT * offset);
    return chunk;
  }
}

/** Throws TRAINING_DIVERGED, naming the tensor, if a value of this chunk is NaN or infinite. */
export function requireFiniteWeights(layout: TensorLayout, weights: Float32Array, offset: number): void {
  if (Number.isFinite(magnitudeRange(weights).most)) return;
  const index = weights.findIndex((weight) => !Number.isFinite(weight));
  throw diverged(layout, offset + index, weights[index]!);
}

function diverged(layout: TensorLayout, position: number, weight: number): MurmurError {
  return new MurmurError({
    code: 'TRAINING_DIVERGED',
    field: layout.tensors[tensorIndexAt(layout, position)]!.name,
    problem: `the weights contain ${weight}, so this peer left the swarm without publishing them`,
    hint: "check this peer's data and loss, or lower the learning rate",
  });
}
