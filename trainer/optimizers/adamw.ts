import type { Layout, TensorSlot } from '../../src/config/variable-layout.ts';
import type { Indices, UnprunedIndices } from '../../src/kernels/float-vectors.ts';
import { decays, type Optimizer, type OptimizerSettings, type StepInput } from './optimizer.ts';
import { adamStep } from './steps.ts';

/** The default beta2. The usual 0.999 averages over too long a window for runs of a few thousand steps. */
export const DEFAULT_BETA2 = 0.99;
export const EPSILON = 1e-8;

/** AdamW (Loshchilov and Hutter, Decoupled weight decay regularization, ICLR 2019). The `momentum` setting is beta1. */
export class AdamW implements Optimizer {
  readonly #layout: Layout;
  /** The exponential moving average of the gradient (the first moment). */
  protected readonly mean: Float32Array;
  readonly #square: Float32Array;
  /** The step count. As a float32 it stops at 2^24, long after bias correction has stopped mattering. */
  readonly #steps = new Float32Array(1);
  protected readonly beta1: number;
  readonly #beta2: number;
  protected readonly decay: number;
  readonly state: readonly Float32Array[];

  constructor(layout: Layout, { momentum, beta2 = DEFAULT_BETA2, weightDecay = 0 }: OptimizerSettings) {
    this.#layout = layout;
    this.mean = new Float32Array(layout.size);
    this.#square = new Float32Array(layout.size);
    this.beta1 = momentum;
    this.#beta2 = beta2;
    this.decay = weightDecay;
    this.state = [this.mean, this.#square, this.#steps];
  }

  step(input: StepInput, into: Float32Array, kept: UnprunedIndices): void {
    this.#steps[0]!++;
    for (const [index, slot] of this.#layout.tensors.entries())
      this.stepTensor(slot, input, into, kept?.[index] ?? null);
  }

  /** Updates the entries of one tensor at `places`, or all of its entries if `places` is null. */
  protected stepTensor({ role, ...slot }: TensorSlot, input: StepInput, into: Float32Array, places: Indices): void {
    const { beta1 } = this;
    const beta2 = this.#beta2;
    const steps = this.#steps[0]!;
    const numbers = {
      clip: input.clip,
      beta1,
      beta2,
      // Bias correction for the two moving averages.
      rate: input.rate / (1 - beta1 ** steps),
      root: 1 / Math.sqrt(1 - beta2 ** steps),
      epsilon: EPSILON,
      decay: decays(role) ? input.rate * this.decay : 0,
    };
    const of = partOf(slot, places);
    const vectors = {
      mean: of(this.mean),
      square: of(this.#square),
      gradient: of(input.gradient),
      weights: of(input.weights),
    };
    adamStep(of(into), vectors, numbers, places);
  }

  /** AdamW skips momentum masking. Its steps are normalized, so clearing the momentum would not shorten them. */
  published(): void {}

  clearPruned(mask: Uint8Array): void {
    for (const vector of [this.mean, this.#square]) {
      for (let i = 0; i < mask.length; i++) if (mask[i] === 0) vector[i] = 0;
    }
  }

  reset(): void {
    for (const vector of this.state) vector.fill(0);
  }
}

/**
 * Returns a function that slices one tensor out of a flat vector. If `places` is given, the function returns the whole
 * vector, because `places` holds absolute indices.
 */
export function partOf(
  { offset, size }: Pick<TensorSlot, 'offset' | 'size'>,
  places: Indices,
): (vector: Float32Array) => Float32Array {
  return (vector) => (places === null ? vector.subarray(offset, offset + size) : vector);
}
