import type { Kept } from '../compute/vectors.ts';
import { adamStep, type Places } from '../compute/vectors.ts';
import type { Layout, TensorSlot } from '../models/layout.ts';
import { decays, type Optimizer, type OptimizerSettings, type StepInput } from './optimizer.ts';

/** Where a manifest says none. Below the usual 0.999: a run of a few thousand steps has no time for a longer memory. */
export const DEFAULT_BETA2 = 0.99;
export const EPSILON = 1e-8;

/**
 * AdamW (Loshchilov, Hutter, Decoupled weight decay regularization, ICLR 2019): each entry moves by about the rate, however
 * large its gradients are. `momentum` is the first beta.
 */
export class AdamW implements Optimizer {
  readonly latest: Float32Array;
  readonly #layout: Layout;
  /** Of gradients, the late ones weighing most. */
  protected readonly mean: Float32Array;
  readonly #square: Float32Array;
  /** One number. It counts to 2^24, and by then nothing depends on it any more. */
  readonly #steps = new Float32Array(1);
  protected readonly beta1: number;
  readonly #beta2: number;
  protected readonly decay: number;
  readonly state: readonly Float32Array[];

  constructor(layout: Layout, { momentum, beta2 = DEFAULT_BETA2, weightDecay: decay = 0 }: OptimizerSettings) {
    this.latest = new Float32Array(layout.size);
    this.#layout = layout;
    this.mean = new Float32Array(layout.size);
    this.#square = new Float32Array(layout.size);
    this.beta1 = momentum;
    this.#beta2 = beta2;
    this.decay = decay;
    this.state = [this.mean, this.#square, this.#steps];
  }

  step(input: StepInput, into: Float32Array, kept: Kept): void {
    this.#steps[0]!++;
    for (const [index, slot] of this.#layout.tensors.entries()) this.move(slot, input, into, kept?.[index] ?? null);
  }

  /** The step of one tensor; of all its entries where `places` is null. */
  protected move({ role, ...slot }: TensorSlot, input: StepInput, into: Float32Array, places: Places): void {
    const { beta1 } = this;
    const [beta2, steps] = [this.#beta2, this.#steps[0]!];
    const numbers = {
      clip: input.clip,
      beta1,
      beta2,
      // Both averages began at zero, and are too small by these at first.
      rate: input.rate / (1 - beta1 ** steps),
      root: 1 / Math.sqrt(1 - beta2 ** steps),
      epsilon: EPSILON,
      decay: decays(role) ? input.rate * this.decay : 0,
    };
    const of = partOf(slot, places);
    const vectors = {
      latest: of(this.latest),
      mean: of(this.mean),
      square: of(this.#square),
      gradient: of(input.gradient),
      weights: of(input.weights),
    };
    adamStep(of(into), vectors, numbers, places);
  }

  /** Masking gains nothing here: an entry's next steps are as long with little momentum as with much. */
  published(): void {}

  rest(mask: Uint8Array): void {
    for (const vector of [this.latest, this.mean, this.#square]) {
      for (let i = 0; i < mask.length; i++) if (mask[i] === 0) vector[i] = 0;
    }
  }

  reset(): void {
    for (const vector of [this.latest, ...this.state]) vector.fill(0);
  }
}

/** A tensor's part of a vector; places count from the vector's beginning, and ask for all of it. */
export function partOf(
  { offset, size }: Pick<TensorSlot, 'offset' | 'size'>,
  places: Places,
): (vector: Float32Array) => Float32Array {
  return (vector) => (places === null ? vector.subarray(offset, offset + size) : vector);
}
