import { roundTo } from '../../kernels/elementwise.ts';
import type { SlicedTask } from '../../support/sliced-task.ts';
import { BLOCK, keepTwoOfFour } from '../pruners/two-of-four.ts';
import { measureGroups, roundToGrid, toScales } from '../quantizers/group-wise.ts';
import { nearest, toHalfCodebook } from '../quantizers/quantizer.ts';
import { PRUNE_BELOW, RESTORE_ABOVE } from '../schedule.ts';
import { inputChannels, scaleGroups } from './geometry.ts';
import type { CompressionPlan, PlannedTensor } from './plan.ts';

/** The most weights that are read at once. */
const SLICE = 2 ** 17;
/** A codebook is fitted to about this many of a tensor's weights. */
const CODEBOOK_SAMPLE = 2 ** 16;
/** The factor on the score of a kept weight, which gives the mask the built-in trainer's hysteresis. */
const KEPT_BONUS = RESTORE_ABOVE / PRUNE_BELOW;

/** Returns up to `SLICE` uncompressed weights, which the caller may modify until its next call. */
export type ReadWeights = (offset: number, count: number) => Float32Array;

/** Holds the mask and the quantization levels of one tensor, in one byte per weight and four per group. */
export class TensorCompressor {
  readonly tensor: PlannedTensor;
  readonly #plan: CompressionPlan;
  readonly #read: ReadWeights;
  /** 1 for each weight that is kept. Null until pruning begins. */
  #mask: Uint8Array | null = null;
  /** Rounds weights that begin at an entry of the tensor. Null until quantization begins. */
  #round: ((values: Float32Array, first: number) => void) | null = null;

  constructor(tensor: PlannedTensor, plan: CompressionPlan, read: ReadWeights) {
    this.tensor = tensor;
    this.#plan = plan;
    this.#read = read;
  }

  get mask(): Uint8Array | null {
    return this.#mask;
  }

  /** Prunes and quantizes weights in place. They begin at the tensor's entry `first`. */
  compress(values: Float32Array, first: number): void {
    this.#round?.(values, first);
    this.#applyMask(values, first);
  }

  dropMask(): void {
    this.#mask = null;
  }

  dropLevels(): void {
    this.#round = null;
  }

  /** Returns the scores of about one in `every` weights, for a pruner to choose its thresholds. */
  *sampleScores(every: number): SlicedTask<Float32Array> {
    return yield* this.#sample(every, (values, first) => this.#toScores(values, first));
  }

  *pruneBelow(threshold: number): SlicedTask {
    for (const [first, count] of slices(this.tensor.size, SLICE)) {
      const scores = this.#toScores(this.#readAt(first, count), first);
      const mask = this.#createdMask();
      for (let i = 0; i < count; i++) mask[first + i] = +(scores[i]! >= threshold);
      yield;
    }
  }

  /** Prunes to 2:4, except for the weights that score at least `threshold`, which makes the pattern arrive gradually. */
  *pruneToTwoOfFour(threshold: number): SlicedTask {
    const { stride } = inputChannels(this.tensor);
    const unit = BLOCK * stride;
    const length = unit * Math.max(1, Math.floor(SLICE / unit));
    const buffer = new Float32Array(Math.min(length, this.tensor.size));
    for (const [first, count] of slices(this.tensor.size, length)) {
      for (const [at, part] of slices(count, SLICE)) buffer.set(this.#readAt(first + at, part), at);
      const scores = this.#toScores(buffer.subarray(0, count), first);
      const mask = this.#createdMask().subarray(first, first + count);
      keepTwoOfFour(scores, stride, mask);
      for (let i = 0; i < count; i++) mask[i]! |= +(scores[i]! >= threshold);
      yield;
    }
  }

  /** Fits the scales or the codebook to the weights that are kept. */
  *fitLevels(): SlicedTask {
    const { bits, codebook } = this.#plan;
    if (codebook !== null) yield* this.#fitCodebook(codebook);
    else if (bits !== null) yield* this.#fitScales(bits);
  }

  *#fitScales(bits: number): SlicedTask {
    const { size, groupSize, precision } = this.tensor;
    const groups = scaleGroups(this.tensor, groupSize!);
    const scales = new Float32Array(size / groups.size);
    for (const [first, count] of slices(size, SLICE)) {
      measureGroups(this.#applyMask(this.#readAt(first, count), first), first, groups, scales);
      yield;
    }
    toScales(scales, bits);
    if (precision === 'float16') roundTo(precision, scales);
    this.#round = (values, first) => roundToGrid(values, first, { groups, scales, bits });
  }

  *#fitCodebook({ quantizer, levels }: NonNullable<CompressionPlan['codebook']>): SlicedTask {
    const every = Math.ceil((this.#plan.density * this.tensor.size) / CODEBOOK_SAMPLE);
    const sample = yield* this.#sample(every, (values, first) => this.#applyMask(values, first));
    const kept = sample.filter((value) => value !== 0);
    const codebook = kept.length === 0 ? Float32Array.of(0) : toHalfCodebook(quantizer.codebook(kept, levels));
    this.#round = (values, first) => {
      const mask = this.#mask;
      for (let i = 0; i < values.length; i++) {
        if (mask === null || mask[first + i] === 1) values[i] = codebook[nearest(codebook, values[i]!)]!;
      }
    };
  }

  *#sample(every: number, transform: (values: Float32Array, first: number) => Float32Array): SlicedTask<Float32Array> {
    const { size } = this.tensor;
    const sample = new Float32Array(Math.ceil(size / every));
    let taken = 0;
    // The position in each stretch of `every` entries varies, because a fixed stride could stay in one column.
    const positionOf = (k: number) => Math.min(size - 1, k * every + ((Math.imul(k, 0x9e3779b1) >>> 8) % every));
    for (const [first, count] of slices(size, SLICE)) {
      const values = transform(this.#readAt(first, count), first);
      for (; taken < sample.length && positionOf(taken) < first + count; taken++) {
        sample[taken] = values[positionOf(taken) - first]!;
      }
      yield;
    }
    return sample;
  }

  #toScores(values: Float32Array, first: number): Float32Array {
    const mask = this.#mask;
    for (let i = 0; i < values.length; i++) {
      values[i] = Math.abs(values[i]!) * (mask === null ? KEPT_BONUS : 1 + (KEPT_BONUS - 1) * mask[first + i]!);
    }
    return values;
  }

  #applyMask(values: Float32Array, first: number): Float32Array {
    const mask = this.#mask;
    // Adding 0 turns a negative zero into the zero that a file stores.
    if (mask !== null) for (let i = 0; i < values.length; i++) values[i] = values[i]! * mask[first + i]! + 0;
    return values;
  }

  #createdMask(): Uint8Array {
    this.#mask ??= new Uint8Array(this.tensor.size).fill(1);
    return this.#mask;
  }

  #readAt(first: number, count: number): Float32Array {
    return this.#read(this.tensor.offset + first, count);
  }
}

/** Yields the start and the length of each slice. */
function* slices(size: number, length: number): Generator<readonly [number, number]> {
  for (let first = 0; first < size; first += length) yield [first, Math.min(length, size - first)];
}
