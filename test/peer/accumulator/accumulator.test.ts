import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Accumulator } from '../../../peer/accumulator/vectors/accumulator.ts';
import type { UpdateCodec } from '../../../src/codecs/update-codec.ts';
import { updateCodecs } from '../../../src/codecs/update-codecs.ts';
import { partitionRange } from '../../../src/sum/delta.ts';
import { ReplicatedSum } from '../../../src/sum/replicated-sum.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { layoutOf } from '../../support/layouts.ts';

const unit = 2 ** -24;
const origin = 'a/0000000000000001';
const layout = layoutOf([
  { name: 'kernel', shape: [12, 5] },
  { name: 'bias', shape: [5] },
  { name: 'out', shape: [5, 3] },
]);

interface Moment {
  readonly seed: number;
  readonly scale: number;
  readonly partitions: number;
  readonly density: number | null;
}

/** Generates an accumulator in mid-run and what it publishes: a partition and a top-k density, or null for all entries. */
const moments: fc.Arbitrary<Moment> = fc.record({
  seed: fc.nat(),
  scale: fc.constantFrom(1e-9, 1e-4, 1e-2, 1, 100),
  partitions: fc.integer({ min: 1, max: 6 }),
  density: fc.constantFrom(null, 0.05, 0.5, 1),
});

function replicaAt({ seed, scale }: Moment): { accumulator: Accumulator; start: Int32Array } {
  const random = seededRandom(seed);
  const start = new Int32Array(layout.size).map(() => random.below(2 ** 26) - 2 ** 25);
  const accumulator = new Accumulator(start.slice(), { unit, origin, hashSeed: 3 });
  for (let i = 0; i < layout.size; i++) accumulator.residual[i] = random.normal() * scale;
  return { accumulator, start };
}

function encode(code: UpdateCodec, accumulator: Accumulator, { seed, partitions, density }: Moment) {
  const random = seededRandom(seed).fork('selection');
  const range = partitionRange(random.below(partitions), partitions, layout.size);
  const all = Array.from({ length: range.high - range.low }, (_, i) => range.low + i);
  const positions = density === null ? null : Uint32Array.from(all.filter(() => random.uniform() < density));
  const context = { layout, range, unit };
  return { context, ...code.encode(accumulator.residual, positions, context) };
}

describe.each(updateCodecs)('publishing with $name', (code) => {
  test('conserves sum * unit + residual up to float rounding', async () => {
    await fc.assert(
      fc.property(moments, (moment) => {
        const { accumulator } = replicaAt(moment);
        const total = () => Array.from(accumulator.residual, (value, i) => accumulator.sum.values[i]! * unit + value);
        const before = total();
        expect(accumulator.publish(encode(code, accumulator, moment).delta)).toBe(1);
        total().forEach((value, i) => {
          // Half a unit in the last place of the remaining residual.
          expect(Math.abs(value - before[i]!)).toBeLessThanOrEqual(Math.abs(accumulator.residual[i]!) * 2 ** -24);
        });
      }),
    );
  });

  test('subtracts exactly what every receiver adds', async () => {
    await fc.assert(
      fc.property(moments, (moment) => {
        const { accumulator, start } = replicaAt(moment);
        const receiver = new ReplicatedSum(start, 3);
        for (let sequence = 1; sequence <= 3; sequence++) {
          const { context, encoded, delta } = encode(code, accumulator, { ...moment, seed: moment.seed + sequence });
          expect(accumulator.publish(delta)).toBe(sequence);
          const received = code.decode(structuredClone(encoded), context);
          expect(receiver.apply({ origin, from: sequence - 1, to: sequence, delta: received })).toBe('next');
        }
        expect(receiver.values).toEqual(accumulator.sum.values);
        expect(receiver.fingerprint()).toEqual(accumulator.sum.fingerprint());
        expect(receiver.vector.equals(accumulator.sum.vector)).toBe(true);
        expect(receiver.isConsistent() && accumulator.sum.isConsistent()).toBe(true);
      }),
    );
  });
});

test('a change of the weights affects only the residual', () => {
  const accumulator = new Accumulator(new Int32Array(2), { unit, origin, hashSeed: 0 });
  accumulator.accumulate(Float32Array.of(1, -2), -0.5);
  accumulator.accumulate(Float32Array.of(-0.75, 0), 1);
  expect([...accumulator.residual]).toEqual([-1.25, 1]);
  expect([...accumulator.sum.values]).toEqual([0, 0]);
});

test('the shared weights are the shared sum times the unit', () => {
  const accumulator = new Accumulator(Int32Array.of(2 ** 24, -(2 ** 23), 1), { unit, origin, hashSeed: 0 });
  accumulator.residual.fill(5);
  const weights = new Float32Array(3);
  accumulator.readShared(weights);
  expect([...weights]).toEqual([1, -0.5, unit]);
});
