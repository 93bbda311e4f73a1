import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { allocate, type Choice } from '../../../../trainer/compression/budgets/allocation.ts';

const ALLOWED = 100;
/** Losses are whole budget units, so rounding has no effect. */
const lossy = fc.record({ bytes: fc.integer({ min: 1, max: 1000 }), loss: fc.integer({ min: 0, max: 120 }) });
const tensor = fc
  .tuple(fc.integer({ min: 1, max: 1000 }), fc.array(lossy, { maxLength: 4 }))
  .map(([bytes, others]): Choice[] => [{ bytes, loss: 0 }, ...others]);

function sums(tensors: readonly (readonly Choice[])[], places: readonly number[]) {
  const chosen = tensors.map((choices, index) => choices[places[index]!]!);
  return {
    bytes: chosen.reduce((sum, { bytes }) => sum + bytes, 0),
    loss: chosen.reduce((sum, { loss }) => sum + loss, 0),
  };
}

/** Finds the minimum by exhaustive search. */
function fewestBytes(tensors: readonly (readonly Choice[])[], allowed: number): number {
  const [first, ...rest] = tensors;
  if (first === undefined) return 0;
  const within = first.filter(({ loss }) => loss <= allowed);
  return Math.min(...within.map(({ bytes, loss }) => bytes + fewestBytes(rest, allowed - loss)));
}

test('finds the smallest allocation within the allowed loss', async () => {
  await fc.assert(
    fc.property(fc.array(tensor, { maxLength: 4 }), (tensors) => {
      const { bytes, loss } = sums(tensors, allocate(tensors, ALLOWED));
      expect(loss).toBeLessThanOrEqual(ALLOWED);
      expect(bytes).toBe(fewestBytes(tensors, ALLOWED));
    }),
  );
});
