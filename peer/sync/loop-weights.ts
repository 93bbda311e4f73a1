import type { CompressionPlan } from '../../src/compression/named/plan.ts';
import { ReplicaCompressor } from '../../src/compression/named/replica-compressor.ts';
import type { JobPool } from '../../src/compute/job-pool.ts';
import { allocateFloats, inlinePool } from '../../src/compute/job-pool.ts';
import { magnitudeRange } from '../../src/compute/simd/dead-zone.ts';
import { sharedWeights } from '../../src/compute/simd/elementwise.ts';
import type { RowScaling } from '../../src/compute/simd/vectors.ts';
import { adviseHugePages } from '../../src/compute/simd/workspace.ts';
import { addScaled } from '../../src/compute/vectors.ts';
import type { Range } from '../../src/sum/delta.ts';
import { chunksOf } from '../../src/sum/delta.ts';
import { SLICE_SIZE, type TensorLayout, tensorIndexAt, tensorSlices } from '../../src/sum/tensor-layout.ts';
import { MurmurError } from '../../src/support/errors.ts';
import type { SlicedTask } from '../../src/support/sliced-task.ts';
import type { Replica } from '../replica/replica.ts';
import type { Collected, SparsePiece } from './collect-entries.ts';
import { collectEntries } from './collect-entries.ts';
import type { Destination, Finishing } from './hand-out.ts';
import { deliver, handOutJob } from './hand-out.ts';
import { bytesOf, type Region } from './region.ts';
import type { ReplicaPhase } from './replica-schedule.ts';
import type { SyncedTensor } from './synced-tensor.ts';
import { type EntrySums, UpdateQueue } from './update-queue.ts';

/** The most values that the main thread works on at once. */
export const CHUNK_VALUES = 2 ** 18;

/**
 * Allocates memory to read chunks into. It starts in the middle of a 4 KiB page, because on AMD processors the kernel
 * takes six times as long to copy to an address just past the page offset of the source.
 */
export function createChunk(values = CHUNK_VALUES): Float32Array {
  const shift = 500;
  return new Float32Array(shift + Math.min(values, CHUNK_VALUES)).subarray(shift);
}

/** Maximum number of received entries per chunk. Their indices within their tensors fill its first half, and their values the second. */
export const CHUNK_ENTRIES = CHUNK_VALUES / 2;

/** The most weights that one job hands out. */
const JOB_VALUES = 2 ** 20;

export interface LoopWeightsComponents {
  readonly replica: Replica;
  readonly pool: JobPool;
  /** Returns the initial weights, on which peers agree before the first hand-out. Null if the shared sum includes them. */
  readonly start: (() => Region) | null;
}

/** The rule's terms in the next weights. */
export interface HandOutTerms {
  readonly lookaheadAt: (position: number) => RowScaling;
  /** Whether the tensor at a position has skipped rows. */
  readonly isSparseAt: (position: number) => boolean;
  readonly setbackOf: (range: Range) => Float32Array | null;
}

/**
 * Translates between the weights of a loop and its peer's replica:
 *
 *     weights = start + shared sum + lookahead * residual - setback
 *
 * A peer that compresses its replica hands out those weights pruned and quantized. The steps are measured from what was
 * handed out, so masks and rounding never enter the residual.
 *
 * The shared sum, the residual and the weights handed out take 12 bytes per parameter. The start stays in a file.
 */
export class LoopWeights {
  readonly pool: JobPool;
  readonly #start: (() => Region) | null;
  readonly #layout: TensorLayout<SyncedTensor>;
  readonly #replica: Replica;
  /** The weights as last handed out, rounded to the loop's precision, so that rounding is never taken for a step. */
  readonly #handedOut: Float32Array;
  readonly #startChunk: Float32Array;
  /** Received updates that a streaming loop has yet to collect. */
  readonly queue: UpdateQueue;
  /** Null unless this peer compresses its replica. */
  readonly compressor: ReplicaCompressor | null;
  /** Follows the `ReplicaSchedule` of a peer that compresses. */
  phase: ReplicaPhase & { readonly isPrivate: boolean } = { isMixed: false, isDense: false, isPrivate: false };

  constructor(
    { replica, pool, start }: LoopWeightsComponents,
    layout: TensorLayout<SyncedTensor>,
    plan: CompressionPlan | null,
  ) {
    this.pool = pool;
    this.compressor = plan && new ReplicaCompressor(layout, plan, (offset, count) => this.#uncompressed(offset, count));
    this.#start = start;
    this.#startChunk = createChunk(layout.size);
    this.#layout = layout;
    this.#replica = replica;
    this.queue = new UpdateQueue(layout.size);
    this.#handedOut = allocateFloats(pool, layout.size);
    adviseHugePages(this.#handedOut);
    // Page faults would make the first pass several times as slow. The largest models accept that, so that tensors
    // which never change take no memory here.
    if (start !== null && layout.size <= SLICE_SIZE)
      for (const vector of [replica.residual, replica.sum.values]) vector.fill(0);
  }

  get unit(): number {
    return this.#replica.unit;
  }

  /** Returns a view of the residual. */
  residual({ low, high }: Range): Float32Array {
    return this.#replica.residual.subarray(low, high);
  }

  scaleResidual(factor: number): void {
    const { residual } = this.#replica;
    addScaled(residual, residual, factor - 1);
  }

  /** Whether anything of a range is left to publish. */
  hasResidual(range: Range): boolean {
    return !isZero(this.residual(range));
  }

  /**
   * Keeps the residual, which holds a share of the loop's change, from overshooting that change together with the queued
   * updates. The loop has not seen those, so it has learned the same again.
   */
  limitByQueued(range: Range, shareAt: (position: number) => number): void {
    const { residual, unit } = this.#replica;
    this.queue.drain(range, (position, queued) => {
      const own = Math.abs(residual[position]!);
      const sign = Math.sign(residual[position]!);
      residual[position] = sign * Math.max(0, Math.min(own, own / shareAt(position) - sign * unit * queued));
    });
  }

  /** Keeps the residual from moving the shared weights past those of the last upload. */
  limitByLast({ low, high }: Range): void {
    const { residual } = this.#replica;
    for (let offset = low; offset < high; offset += CHUNK_VALUES) {
      const shared = this.shared(offset, Math.min(CHUNK_VALUES, high - offset));
      for (let k = 0, at = offset; k < shared.length; k++, at++) {
        const sign = Math.sign(residual[at]!);
        residual[at] = sign * Math.max(0, Math.min(sign * residual[at]!, sign * (this.#handedOut[at]! - shared[k]!)));
      }
    }
  }

  /** See `collectEntries`. */
  collect(into: EntrySums, ranges: readonly Range[]): SlicedTask<Collected> {
    const { queue, compressor, unit } = this;
    const targetOf = (tensor: number) => {
      const { name, offset, size, precision } = this.#layout.tensors[tensor]!;
      return {
        offset,
        precision,
        unit,
        handedOut: this.handedOut(offset, size),
        mask: compressor?.maskOf(name) ?? null,
      };
    };
    // Only this thread has the masks.
    return collectEntries(
      { queue, layout: this.#layout, pool: compressor ? inlinePool : this.pool, targetOf },
      ranges,
      into,
    );
  }

  /** Records that the loop has not added a chunk of collected entries. */
  takeBackEntries(chunk: Float32Array, pieces: readonly SparsePiece[]): void {
    const { positions: indices, values } = entriesIn(chunk);
    let k = 0;
    for (const { tensor, count } of pieces) {
      const { offset } = this.#layout.tensors[tensor]!;
      for (const end = k + count; k < end; k++) this.#handedOut[offset + indices[k]!]! -= values[k]!;
    }
  }

  /** Records that the loop has not added a change that was handed out. */
  takeBack(change: Float32Array, offset: number): void {
    addScaled(this.#handedOut.subarray(offset, offset + change.length), change, -1);
  }

  /** Sets the residual to a fraction of the way from the shared weights to those of the last upload. */
  moveTowardLast({ low, high }: Range, fraction: number): void {
    const { residual } = this.#replica;
    for (let offset = low; offset < high; offset += CHUNK_VALUES) {
      const shared = this.shared(offset, Math.min(CHUNK_VALUES, high - offset));
      for (let k = 0; k < shared.length; k++)
        residual[offset + k] = fraction * (this.#handedOut[offset + k]! - shared[k]!);
    }
  }

  /** Returns a view of the weights that were last handed out. */
  handedOut(offset: number, count: number): Float32Array {
    return this.#handedOut.subarray(offset, offset + count);
  }

  /** Computes the weights to train on next, which `handedOut` then returns. */
  handOut(
    range: Range,
    { lookaheadAt, isSparseAt, setbackOf }: HandOutTerms,
    destination: Destination | null,
  ): SlicedTask {
    const { sum, unit } = this.#replica;
    return this.pool.forEach(this.#partsOf(range, destination), handOutJob, {
      prepare: ({ part, finishing }) => ({
        // A replica has to be compressed first.
        ...(this.compressor === null
          ? finishing
          : { weights: finishing.weights, precision: 'float32' as const, destination: null }),
        start:
          this.#mappedBase(part) ??
          this.#readBase(part.low, isSparseAt(part.low) ? new Float32Array(part.high - part.low) : finishing.weights),
        keepsPages: isSparseAt(part.low),
        sum: sum.values.subarray(part.low, part.high),
        residual: this.residual(part),
        lookahead: lookaheadAt(part.low),
        setback: setbackOf(part),
        unit,
      }),
      conclude: (_, { part, finishing }) => {
        if (isSparseAt(part.low)) {
          const { skipped, columns, first } = lookaheadAt(part.low);
          this.queue.zero(part, (position) => skipped[Math.floor((first + position - part.low) / columns)] === 0);
        } else this.queue.drop(part);
        if (this.compressor !== null) this.#compressAndDeliver(part, finishing);
      },
    });
  }

  /** Like `handOut`, but for the initial weights. */
  handOutStart(range: Range, destination: Destination | null): void {
    this.queue.drop(range);
    for (const { part, finishing } of this.#partsOf(range, destination)) {
      this.#readStart(part.low, finishing.weights);
      this.#compressAndDeliver(part, finishing);
    }
  }

  /** Returns the shared weights, which are the same bits on all peers that have applied the same updates. */
  shared(offset: number, count: number): Float32Array {
    const { sum, unit } = this.#replica;
    const weights = this.#readBase(offset, this.#startChunk.subarray(0, count));
    sharedWeights(weights, sum.values.subarray(offset, offset + count), unit);
    return weights;
  }

  /** Returns the weights with which the loop ends: the shared ones, or this peer's replica of them. */
  final(offset: number, count: number): Float32Array {
    const weights = this.#uncompressed(offset, count);
    this.compressor?.compress(weights, offset);
    return weights;
  }

  /** Returns the initial weights plus a chunk of a `change` that is relative to the shared sum's low words. */
  startPlus(change: Float32Array, offset: number, count: number): Float32Array {
    const weights = this.#readBase(offset, this.#startChunk.subarray(0, count));
    addScaled(weights, change.subarray(offset, offset + count), 1);
    return weights;
  }

  /**
   * Throws TRAINING_DIVERGED for weights whose change is not finite, or has no finite norm. It clears the residual first,
   * because a checkpoint could not be resumed with it.
   */
  reject(weights: Float32Array, offset: number): never {
    this.#replica.discardResidual();
    requireFiniteWeights(this.#layout, weights, offset);
    throw diverged(
      this.#layout,
      offset,
      weights.reduce((a, b) => (Math.abs(b) > Math.abs(a) ? b : a)),
    );
  }

  /** Returns the shared weights with any private fine-tuning. */
  #uncompressed(offset: number, count: number): Float32Array {
    const weights = this.shared(offset, count);
    if (this.phase.isPrivate) addScaled(weights, this.residual({ low: offset, high: offset + count }), 1);
    return weights;
  }

  /** Splits a range into the parts for one job each. */
  #partsOf(range: Range, whole: Destination | null): { part: Range; finishing: Finishing }[] {
    return [...tensorSlices(this.#layout, range)].flatMap((slice) =>
      chunksOf(slice, JOB_VALUES).map((part) => {
        const weights = this.#handedOut.subarray(part.low, part.high);
        const destination = whole && {
          ...whole,
          values: whole.values.subarray(part.low - range.low, part.high - range.low),
        };
        return { part, finishing: { weights, precision: slice.tensor.precision, destination } };
      }),
    );
  }

  #compressAndDeliver({ low }: Range, finishing: Finishing): void {
    if (!this.phase.isDense) this.compressor?.compress(finishing.weights, low);
    deliver(finishing);
  }

  /** Like `#readBase` without a copy, or null if that is not possible. */
  #mappedBase({ low, high }: Range): Float32Array | null {
    if (this.#replica.sum.carries?.size) return null;
    const bytes = this.#start?.().content.mapped?.(
      Float32Array.BYTES_PER_ELEMENT * low,
      Float32Array.BYTES_PER_ELEMENT * high,
    );
    return bytes ? new Float32Array(bytes.buffer, bytes.byteOffset, high - low) : null;
  }

  /** Reads the initial weights plus the carries of the shared sum, so that only its low words remain to be added. */
  #readBase(offset: number, chunk: Float32Array): Float32Array {
    this.#readStart(offset, chunk);
    this.#replica.sum.carries?.addTo(chunk, offset, this.#replica.unit);
    return chunk;
  }

  #readStart(offset: number, chunk: Float32Array): Float32Array {
    if (this.#start === null) return chunk.fill(0);
    this.#start().content.readInto(bytesOf(chunk), Float32Array.BYTES_PER_ELEMENT * offset);
    return chunk;
  }
}

/** Compares the bits, and stops at the first difference. */
export function isSame(chunk: Float32Array, other: Float32Array): boolean {
  return Buffer.compare(bytesOf(chunk), bytesOf(other)) === 0;
}

export function isZero(chunk: Float32Array): boolean {
  return chunk[0] === 0 && isSame(chunk.subarray(1), chunk.subarray(0, -1));
}

/** Returns the two halves of a chunk of received entries. */
export function entriesIn(chunk: Float32Array): EntrySums {
  const positions = new Uint32Array(chunk.buffer, chunk.byteOffset, CHUNK_ENTRIES);
  return { positions, values: chunk.subarray(CHUNK_ENTRIES, CHUNK_VALUES) };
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
