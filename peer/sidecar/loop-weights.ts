import { addUnits, nextWeights, roundTo, takeSteps } from '../../src/compute/simd/simd.ts';
import { type TensorLayout, tensorSlices } from '../../src/sum/tensor-layout.ts';
import { MurmurError } from '../../src/support/errors.ts';
import type { Replica } from '../replica/replica.ts';
import type { ModelTensor } from './model-layout.ts';
import { bytesOf, type Region } from './region.ts';

/** The most values that the client and the sidecar transfer at once. */
export const CHUNK_VALUES = 2 ** 18;

/**
 * Translates between the weights of the user's loop and a replica whose shared sum holds the change since the start:
 *
 *     residual += contribution * (weights - last weights handed out)
 *     weights   = start + shared sum + residual + lookahead * (weights - last weights handed out)
 *
 * The shared sum, the residual and the weights handed out take 12 bytes per parameter. The start stays on disk. All
 * methods work on chunks of at most `CHUNK_VALUES` values.
 */
export class LoopWeights {
  /** Returns the initial weights. Peers agree on them before the first hand-out. */
  readonly #start: () => Region;
  readonly #layout: TensorLayout<ModelTensor>;
  readonly #replica: Replica;
  /**
   * The weights as last handed out, rounded to the loop's precision, so that rounding is never taken for a step.
   * Between `takeSteps` and `handOut`, it holds the loop's steps instead.
   */
  readonly #handedOut: Float32Array;
  readonly #startChunk = new Float32Array(CHUNK_VALUES);

  constructor(layout: TensorLayout<ModelTensor>, replica: Replica, start: () => Region) {
    this.#start = start;
    this.#layout = layout;
    this.#replica = replica;
    this.#handedOut = new Float32Array(layout.size);
    // Touch every page now, or else the first sync would block the loop for the page faults.
    replica.residual.fill(0);
  }

  /** Adds the loop's steps since the last hand-out to the residual. Throws TRAINING_DIVERGED if a weight is not finite. */
  takeSteps(weights: Float32Array, offset: number, contribution: number): void {
    const end = offset + weights.length;
    const residual = this.#replica.residual.subarray(offset, end);
    if (!takeSteps(residual, this.#handedOut.subarray(offset, end), weights, contribution)) {
      requireFiniteWeights(this.#layout, weights, offset);
    }
  }

  /** Returns the weights to train on next. `lookahead` is the multiple of the latest steps to add to them. */
  handOut(offset: number, count: number, lookahead: number): Float32Array {
    const { sum, residual, unit } = this.#replica;
    const end = offset + count;
    const weights = this.#handedOut.subarray(offset, end);
    const start = this.#readStart(offset, count);
    const parts = { start, sum: sum.values.subarray(offset, end), residual: residual.subarray(offset, end) };
    nextWeights(weights, parts, unit, lookahead);
    for (const { tensor, low, high } of tensorSlices(this.#layout, { low: offset, high: end })) {
      const { precision } = tensor;
      if (precision === 'bfloat16' || precision === 'float16') roundTo(precision, this.#handedOut.subarray(low, high));
    }
    return weights;
  }

  /** Returns the shared weights, which are the same bits on all peers that have applied the same updates. */
  shared(offset: number, count: number): Float32Array {
    const { sum, unit } = this.#replica;
    const weights = this.#readStart(offset, count);
    addUnits(weights, sum.values.subarray(offset, offset + count), unit);
    return weights;
  }

  #readStart(offset: number, count: number): Float32Array {
    const chunk = this.#startChunk.subarray(0, count);
    this.#start().content.readInto(bytesOf(chunk), Float32Array.BYTES_PER_ELEMENT * offset);
    return chunk;
  }
}

/** Throws TRAINING_DIVERGED, naming the tensor, if a value of this chunk is NaN or infinite. */
export function requireFiniteWeights(layout: TensorLayout, weights: Float32Array, offset: number): void {
  let index = 0;
  while (index < weights.length && Number.isFinite(weights[index])) index++;
  if (index === weights.length) return;
  const [slice] = tensorSlices(layout, { low: offset + index, high: offset + index + 1 });
  throw new MurmurError({
    code: 'TRAINING_DIVERGED',
    field: slice!.tensor.name,
    problem: `the weights contain ${weights[index]}, so this peer left the swarm without publishing them`,
    hint: "check this peer's data and loss, or lower the learning rate",
  });
}
