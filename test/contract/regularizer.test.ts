import { describe, expect, test } from 'vitest';
import { penalize, regularizers } from '../../trainer/optimizers/regularizers.ts';
import { layoutOf } from '../support/layouts.ts';

const layout = layoutOf([
  { name: 'kernel', shape: [2, 2] },
  { name: 'bias', shape: [1] },
]);

describe.each([...regularizers.values()])('regularizer $name', (regularizer) => {
  const pulls = (weights: readonly number[], factor = 0.5) => {
    const gradient = new Float32Array(layout.size);
    penalize(regularizer, gradient, Float32Array.from(weights), { layout, factor });
    return [...gradient];
  };

  test('pulls a small weight toward zero, and leaves biases and zeros unchanged', () => {
    const [small, , , zero, bias] = pulls([0.01, -0.02, 2, 0, 3]);
    expect(small).toBeGreaterThan(0);
    expect([zero, bias]).toEqual([0, 0]);
    expect(pulls([-0.01, 0.02, -2, 0, 3])[0]).toBeCloseTo(-small!, 6);
  });

  test('does nothing to an all-zero model or with a factor of zero', () => {
    expect(pulls([0, 0, 0, 0, 0])).toEqual([0, 0, 0, 0, 0]);
    expect(pulls([1, 2, 3, 4, 5], 0)).toEqual([0, 0, 0, 0, 0]);
  });
});

describe('the pull of', () => {
  const pullOf = (name: string, weights: readonly number[]) => {
    const gradient = new Float32Array(layout.size);
    const factor = 0.5;
    penalize(regularizers.get(name)!, gradient, Float32Array.of(...weights, 0), { layout, factor });
    return [...gradient.subarray(0, 4)];
  };

  test('L1 is the same for all weights', () => {
    expect(pullOf('l1', [2, -2, 0, 5])).toEqual([0.5, -0.5, 0, 0.5]);
  });

  test('the squared Hoyer measure is outward for large weights', () => {
    // Magnitudes add up to 4, squares to 10: a weight of 3 is pulled by 1 - 3 * 4 / 10.
    const [large, small] = pullOf('hoyer-square', [3, 1, 0, 0]);
    expect(large).toBeCloseTo(0.5 * -0.2, 6);
    expect(small).toBeCloseTo(0.5 * 0.6, 6);
  });

  test('a group is proportional to magnitude, and equals that of single weights if all are equal', () => {
    // Columns: 3 and 4, whose norm is 5; 2 and 2.
    const [three, two, four] = pullOf('group-lasso', [3, 2, 4, 2]);
    expect(three).toBeCloseTo((0.5 * Math.SQRT2 * 3) / 5, 6);
    expect(four).toBeCloseTo((0.5 * Math.SQRT2 * 4) / 5, 6);
    expect(two).toBeCloseTo(0.5, 6);
  });
});
