import { describe, expect, test } from 'vitest';
import { clipFactor } from '../../../trainer/learner/local-steps.ts';

describe('clipping', () => {
  const gradient = Float32Array.of(3, 0, 4, 12);

  test('scales a large gradient to the maximum norm and leaves a small one unchanged', () => {
    expect(clipFactor(gradient, null, 6.5)).toBe(0.5);
    expect(clipFactor(gradient, null, 13)).toBe(1);
    expect(clipFactor(gradient, null, null)).toBe(1);
  });

  test('ignores pruned entries', () => {
    expect(clipFactor(gradient, [Uint32Array.of(0), Uint32Array.of(2)], 5)).toBe(1);
    expect(clipFactor(gradient, [Uint32Array.of(0), Uint32Array.of(2)], 1)).toBe(0.2);
  });
});
