import type { Layout } from '../../src/config/variable-layout.ts';
import { addScaled } from '../../src/kernels/elementwise.ts';
import type { UnprunedIndices } from '../../src/kernels/float-vectors.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { decays, type Optimizer, type OptimizerSettings, type StepInput } from './optimizer.ts';
import { momentumStep } from './steps.ts';

/**
 * SGD with momentum. Momentum is applied before top-k selection (momentum correction: Lin et al., ICLR 2018, section
 * 3.1).
 */
export class Sgd implements Optimizer {
  protected readonly velocity: Float32Array;
  protected readonly momentum: number;
  readonly #layout: Layout;
  readonly #decay: number;
  readonly state: readonly Float32Array[];

  constructor(layout: Layout, { momentum, weightDecay = 0 }: OptimizerSettings) {
    this.velocity = new Float32Array(layout.size);
    this.momentum = momentum;
    this.#layout = layout;
    this.#decay = weightDecay;
    this.state = [this.velocity];
  }

  step(input: StepInput, into: Float32Array, kept: UnprunedIndices): void {
    this.addWeightDecay(input);
    const { velocity, momentum } = this;
    const { gradient } = input;
    const rate = input.rate * input.clip;
    for (const places of kept ?? [null]) momentumStep(into, { velocity, gradient }, { momentum, rate }, places);
  }

  /** Adds weight decay to the gradient, so it enters the momentum. Dividing by `clip` exempts it from clipping. */
  protected addWeightDecay({ gradient, clip, weights }: StepInput): void {
    if (this.#decay === 0) return;
    const decay = this.#decay / clip;
    for (const { role, offset, size } of this.#layout.tensors) {
      if (!decays(role)) continue;
      addScaled(gradient.subarray(offset, offset + size), weights.subarray(offset, offset + size), decay);
    }
  }

  /** Clears the momentum of the entries that were sent (momentum factor masking: Lin et al., section 3.2). */
  published({ positions, offset, values }: Delta): void {
    const { velocity } = this;
    for (let k = 0; k < values.length; k++) velocity[offset + (positions === null ? k : positions[k]!)] = 0;
  }

  clearPruned(mask: Uint8Array): void {
    const { velocity } = this;
    for (let i = 0; i < mask.length; i++) if (mask[i] === 0) velocity[i] = 0;
  }

  reset(): void {
    this.velocity.fill(0);
  }
}
