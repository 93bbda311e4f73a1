import type { CompressionPlan } from '../../src/compression/named/plan.ts';
import { ReplicaCompressor } from '../../src/compression/named/replica-compressor.ts';
import { magnitudeRange } from '../../src/compute/simd/dead-zone.ts';
import { roundTo, sharedWeights } from '../../src/compute/simd/elementwise.ts';
import { scaleAndAddEntries } from '../../src/compute/simd/scatter.ts';
import { nextWeights, type RowScaling } from '../../src/compute/simd/vectors.ts';
import { adviseHugePages } from '../../src/compute/simd/workspace.ts';
import { addScaled } from '../../src/compute/vectors.ts';
import type { Range } from '../../src/sum/delta.ts';
import { SLICE_SIZE, type TensorLayout, tensorIndexAt, tensorSlices } from '../../src/sum/tensor-layout.ts';
import { MurmurError } from '../../src/support/errors.ts';
import type { Replica } from '../replica/replica.ts';
import { bytesOf, type Region } from './region.ts';
import type { ReplicaPhase } from './replica-schedule.ts';
import type { SyncedTensor } from './synced-tensor.ts';
import { type EntrySums, UpdateQueue } from './update-queue.ts';

/** The most values that the client and the sidecar transfer at once. */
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

/** Consecutive entries of one tensor to add to the loop's weights. Their indices are distinct. */
export interface SparsePiece {
  /** The index of the tensor among the trainable ones. */
  readonly tensor: number;
  readonly count: number;
}

/** The entries in a chunk. `next` is the position at which the next chunk has to go on, or null if this is the last. */
export interface Collected {
  readonly pieces: readonly SparsePiece[];
  readonly next: number | null;
}

/**
 * Translates between the weights of a loop and its peer's replica:
 *
 *     weights = start + shared sum + lookahead * residual - setback
 *
 * A peer that compresses its replica hands out those weights pruned and quantized. The steps are measured from what was
 * handed out, so masks and rounding never enter the residual.
 *
 * The shared sum, the residual and the weights handed out take 12 bytes per parameter. The start stays on disk. Weights
 * are computed in chunks of at most `CHUNK_VALUES` values.
 */
export class LoopWeights {
  /** Returns the initial weights, on which peers agree before the first hand-out. Null if the shared sum includes them. */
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
    layout: TensorLayout<SyncedTensor>,
    replica: Replica,
    start: (() => Region) | null,
    plan: CompressionPlan | null,
  ) {
    this.compressor = plan && new ReplicaCompressor(layout, plan, (offset, count) => this.#uncompressed(offset, count));
    this.#start = start;
    this.#startChunk = createChunk(layout.size);
    this.#layout = layout;
    this.#replica = replica;
    this.queue = new UpdateQueue(layout.size);
    this.#handedOut = new Float32Array(layout.size);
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

  /** Moves as many queued entries of these ascending ranges as fit into a chunk, and counts them as handed out. */
  collect(chunk: Float32Array, ranges: readonly Range[]): Collected {
    const { positions, values } = entriesIn(chunk);
    const pieces: SparsePiece[] = [];
    let at = 0;
    for (const slice of ranges.flatMap((range) => [...tensorSlices(this.#layout, range)])) {
      const first = at;
      let next: number | null = null;
      for (const part of this.queue.filledParts(slice)) {
        if (at + part.count > CHUNK_ENTRIES) next = part.low;
        if (next !== null) break;
        at += this.queue.take(part, slice.tensor.offset, {
          positions: positions.subarray(at),
          values: values.subarray(at),
        });
      }
      if (at > first) {
        const entries = { positions: positions.subarray(first, at), values: values.subarray(first, at) };
        this.#handOutEntries(entries, slice.tensor);
        pieces.push({ tensor: tensorIndexAt(this.#layout, slice.low), count: at - first });
      }
      if (next !== null) return { pieces, next };
    }
    return { pieces, next: null };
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

  /** Keeps a chunk of the last upload for `limitByLast` and `moveTowardLast`. Nothing is handed out after it. */
  keepLast(weights: Float32Array, offset: number): void {
    this.#handedOut.set(weights, offset);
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
  handOut(chunk: Range, slices: readonly (Range & { lookahead: RowScaling })[], setback: Float32Array | null): void {
    const { sum, residual, unit } = this.#replica;
    const [offset, count] = [chunk.low, chunk.high - chunk.low];
    const base = this.#readBase(offset, count);
    for (const { low, high, lookahead } of slices) {
      const parts = {
        start: base.subarray(low - offset),
        sum: sum.values.subarray(low),
        residual: residual.subarray(low),
      };
      nextWeights(this.handedOut(low, high - low), { ...parts, lookahead }, unit);
    }
    if (setback !== null) addScaled(this.handedOut(offset, count), setback, -1);
    this.#round(offset, count);
  }

  /** Like `handOut`, but for the initial weights. */
  handOutStart(offset: number, count: number): void {
    this.#handedOut.set(this.#readStart(offset, count), offset);
    this.#round(offset, count);
  }

  /** Returns the shared weights, which are the same bits on all peers that have applied the same updates. */
  shared(offset: number, count: number): Float32Array {
    const { sum, unit } = this.#replica;
    const weights = this.#readBase(offset, count);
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
    const weights = this.#readBase(offset, count);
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

  /**
   * Turns the sums of a tensor's entries into changes, in place. Each change is a value of the tensor's precision, and is
   * added here as the loop will add it, so that rounding never counts as a step.
   */
  #handOutEntries(
    { positions, values: changes }: EntrySums,
    { name, offset, precision }: TensorLayout<SyncedTensor>['tensors'][number],
  ): void {
    const handedOut = this.#handedOut.subarray(offset);
    const { unit } = this.#replica;
    const mask = this.compressor?.maskOf(name);
    // A pruned weight is not zero if it was handed out in a dense phase.
    if (mask)
      for (let k = 0; k < changes.length; k++) if (handedOut[positions[k]!] === 0) changes[k]! *= mask[positions[k]!]!;
    if (precision !== 'bfloat16' && precision !== 'float16') {
      scaleAndAddEntries(handedOut, { positions, values: changes }, unit);
      return;
    }
    const weights = this.#startChunk.subarray(0, changes.length);
    for (let k = 0; k < changes.length; k++) {
      weights[k] = handedOut[positions[k]!]!;
      changes[k] = weights[k]! + unit * changes[k]!;
    }
    roundTo(precision, changes);
    for (let k = 0; k < changes.length; k++) changes[k]! -= weights[k]!;
    roundTo(precision, changes);
    for (let k = 0; k < changes.length; k++) weights[k]! += changes[k]!;
    roundTo(precision, weights);
    for (let k = 0; k < changes.length; k++) handedOut[positions[k]!] = weights[k]!;
  }

  /** Returns the shared weights with any private fine-tuning. */
  #uncompressed(offset: number, count: number): Float32Array {
    const weights = this.shared(offset, count);
    if (this.phase.isPrivate) addScaled(weights, this.residual({ low: offset, high: offset + count }), 1);
    return weights;
  }

  /** Compresses a chunk of the weights to hand out, and rounds it to the loop's precision. */
  #round(offset: number, count: number): void {
    this.queue.drop({ low: offset, high: offset + count });
    if (!this.phase.isDense) this.compressor?.compress(this.handedOut(offset, count), offset);
    for (const { tensor, low, high } of tensorSlices(this.#layout, { low: offset, high: offset + count })) {
      const { precision } = tensor;
      if (precision === 'bfloat16' || precision === 'float16') roundTo(precision, this.#handedOut.subarray(low, high));
    }
  }

  /** Returns the initial weights plus the carries of the shared sum, so that only its low words remain to be added. */
  #readBase(offset: number, count: number): Float32Array {
    const chunk = this.#readStart(offset, count);
    this.#replica.sum.carries?.addTo(chunk, offset, this.#replica.unit);
    return chunk;
  }

  #readStart(offset: number, count: number): Float32Array {
    const chunk = this.#startChunk.subarray(0, count);
    if (this.#start === null) return chunk.fill(0);
    this.#start().content.readInto(bytesOf(chunk), Float32Array.BYTES_PER_ELEMENT * offset);
    return chunk;
  }
}

/** Compares the bits, and stops at the first difference. */
export function isSame(chunk: Float32Array, other: Float32Array): boolean {
  return Buffer.compare(bytesOf(chunk), bytesOf(other)) === 0;
}

function isZero(chunk: Float32Array): boolean {
  return chunk[0] === 0 && isSame(chunk.subarray(1), chunk.subarray(0, -1));
}

/** Returns the two halves of a chunk of received entries. */
export function entriesIn(chunk: Float32Array): EntrySums {
  const positions = new Uint32Array(chunk.buffer, chunk.byteOffset, CHUNK_ENTRIES);
  return { positions, values: chunk.subarray(CHUNK_ENTRIES) };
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
