import type { StepInput } from '../../trainer/optimizers/optimizer.ts';

/** A plain step along a gradient: nothing is clipped, and it was taken where all weights are 0. */
export function stepInput(gradient: Float32Array, rate: number): StepInput {
  return { gradient, clip: 1, weights: new Float32Array(gradient.length), rate };
}
