import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { CARRY } from '../../../src/sum/carries.ts';
import { MAX_MAGNITUDE } from '../../../src/sum/fixed-point.ts';
import { ReplicatedSum } from '../../../src/sum/replicated-sum.ts';

const SIZE = 3;
const value = fc.oneof(
  fc.constantFrom(MAX_MAGNITUDE, MAX_MAGNITUDE, -MAX_MAGNITUDE),
  fc.integer({ min: 0, max: MAX_MAGNITUDE }),
);
const update = fc.record({ values: fc.array(value, { minLength: SIZE, maxLength: SIZE }), isDense: fc.boolean() });

test('a sum with carries is exact beyond 32 bits, in any order', async () => {
  await fc.assert(
    fc.property(fc.array(update, { minLength: 30, maxLength: 90 }), fc.constantFrom(1, -1), (updates, sign) => {
      const sumOf = (ordered: typeof updates) => {
        const sum = new ReplicatedSum(new Int32Array(SIZE), 1, true);
        for (const [from, { values, isDense }] of ordered.entries()) {
          const delta = {
            positions: isDense ? null : Uint32Array.of(0, 1, 2),
            offset: 0,
            values: Int32Array.from(values, (each) => sign * each),
          };
          sum.apply({ origin: 'a/1', from, to: from + 1, delta });
        }
        return sum;
      };
      const sum = sumOf(updates);
      for (let i = 0; i < SIZE; i++) {
        expect(sum.values[i]! + CARRY * sum.carries!.get(i)).toBe(
          updates.reduce((total, { values }) => total + sign * values[i]!, 0),
        );
      }
      expect(sumOf(updates.toReversed()).snapshot()).toEqual(sum.snapshot());
    }),
  );
});
