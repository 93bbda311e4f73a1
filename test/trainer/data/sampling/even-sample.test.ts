import { describe, expect, it } from 'vitest';
import { evenSample } from '../../../../trainer/data/sampling/even-sample.ts';

const countsOf = (taken: Uint32Array, classes: number, classOf: (index: number) => number) =>
  Array.from({ length: classes }, (_, label) => taken.filter((index) => classOf(index) === label).length);

describe('evenSample', () => {
  it('takes the wanted number of distinct samples, in order', () => {
    for (let present = 1; present <= 40; present++) {
      for (let wanted = 0; wanted <= present + 1; wanted++) {
        const taken = [...evenSample(present, wanted)];
        expect(taken).toHaveLength(Math.min(wanted, present));
        expect(taken.every((index, at) => index > (taken[at - 1] ?? -1) && index < present)).toBe(true);
      }
    }
    expect([...evenSample(3, null)]).toEqual([0, 1, 2]);
  });

  it('keeps the proportions of sorted classes', () => {
    expect(countsOf(evenSample(1000, 30), 10, (index) => Math.floor(index / 100))).toEqual(Array(10).fill(3));
  });

  it.each([
    [2, 15_000],
    [10, 3000],
    [3, 20_000],
    [5, 24_000],
  ])('keeps the proportions of %i alternating classes in %i of 30,000 samples', (classes, wanted) => {
    for (const count of countsOf(evenSample(30_000, wanted), classes, (index) => index % classes))
      expect(Math.abs(count - wanted / classes)).toBeLessThan(3 * Math.sqrt(wanted / classes));
  });
});
