import { describe, expect, test } from 'vitest';
import { clipFactor } from '../../../peer/trainer/local-steps.ts';

describe('clipping', () => {
  const gradient = Float32Array.of(3, 0, 4, 12);

  test('a gradient that is too long is cut to the greatest norm, a shorter one stays', () => {
    expect(clipFactor(gradient, null, 6.5)).toBe(0.5);
    expect(clipFactor(gradient, null, 13)).toBe(1);
    expect(clipFactor(gradient, null, null)).toBe(1);
  });

  test('what is pruned does not count', () => {
    expect(clipFactor(gradient, [Uint32Array.of(0), Uint32Array.of(2)], 5)).toBe(1);
    expect(clipFactor(gradient, [Uint32Array.of(0), Uint32Array.of(2)], 1)).toBe(0.2);
  });
});
