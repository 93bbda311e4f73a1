import { GradientNormalizer } from '../gradient-normalizer.ts';
import { sortedDistinct } from './fixed-point.ts';
import type { LearnedValues, Quantizer } from './quantizer.ts';

/** The learning rate for the logarithm of the step size. */
const LEARNING_RATE = 0.01;

/**
 * Symmetric uniform quantization with a learned step size (Esser et al., Learned Step Size Quantization, ICLR 2020).
 */
export const learnedSteps: Quantizer = {
  name: 'learned-steps',
  codebook: (values, levels) => grid(firstStep(values, levels), levels),
  createLearned(values, levels): LearnedValues {
    const most = levelsPerSide(levels);
    const normalizer = new GradientNormalizer(1);
    let step = firstStep(values, levels);
    return {
      get codebook() {
        return grid(step, levels);
      },
      learn(weights, gradient, places) {
        let slope = 0;
        for (const i of places) {
          const exact = weights[i]! / step;
          slope += gradient[i]! * (Math.abs(exact) >= most ? Math.sign(exact) * most : Math.round(exact) - exact);
        }
        step *= Math.exp(-LEARNING_RATE * normalizer.normalize(0, slope));
      },
    };
  },
};

/** Returns the number of quantization levels on each side of zero. */
function levelsPerSide(levels: number): number {
  return Math.max(1, (levels - 1) >> 1);
}

function firstStep(values: Float32Array, levels: number): number {
  const mean = values.reduce((sum, value) => sum + Math.abs(value), 0) / values.length;
  return (2 * mean) / Math.sqrt(levelsPerSide(levels)) || 1;
}

function grid(step: number, levels: number): Float32Array {
  const most = levelsPerSide(levels);
  return sortedDistinct(Array.from({ length: 2 * most + 1 }, (_, k) => (k - most) * step).slice(0, levels));
}
