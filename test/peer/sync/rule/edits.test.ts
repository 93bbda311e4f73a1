import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import { layerOf } from './layer.ts';

const fractions = fc.nat(10).map((tenths) => tenths / 10);
const swarms = fc.record({
  members: fc.integer({ min: 1, max: 32 }),
  weight: fc.constantFrom(0.25, 1, 2),
  rate: fc.constantFrom(0.01, 1, 8),
  conflict: fractions,
  oscillation: fractions,
  inFlight: fractions,
});

test('the shares of an edit that all peers make add up to that edit, in any swarm', async () => {
  await fc.assert(
    fc.property(swarms, fc.integer({ min: 1, max: 24 }), fc.nat(), (swarm, side, seed) => {
      const random = seededRandom(seed);
      const edit = Float32Array.from({ length: side ** 2 }, () => random.normal());
      const { residual, sync } = layerOf(side, swarm);
      const shift = sync(edit.slice(), { isEdit: true });
      expect(shift).toBeUndefined();
      const errors = edit.map((value, at) => Math.abs(swarm.members * residual[at]! - value));
      expect(Math.max(...errors)).toBeLessThan(1e-5);
    }),
  );
});
