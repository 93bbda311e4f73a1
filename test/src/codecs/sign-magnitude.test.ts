import { expect, test } from 'vitest';
import { signMagnitudeCodec } from '../../../src/codecs/sign-magnitude.ts';
import { MAX_MAGNITUDE } from '../../../src/sum/fixed-point.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { layoutOf } from '../../support/layouts.ts';

const layout = layoutOf([
  { name: 'a', shape: [2, 2] },
  { name: 'b', shape: [3] },
  { name: 'c', shape: [70_000] },
]);
const context = (low: number, high: number) => ({ layout, range: { low, high }, unit: 0.5 });
const invalid = expect.objectContaining({ failure: expect.objectContaining({ code: 'MESSAGE_INVALID' }) });

/** Returns `length` values that start with `head`. */
function residualOf(...head: number[]): Float32Array {
  const residual = new Float32Array(layout.size);
  residual.set(head);
  return residual;
}

test('each tensor in an update has one magnitude: the mean of its selected entries', () => {
  const residual = residualOf(4, -2, 9, 9, 9, 9, -7, 1);
  const { encoded, delta } = signMagnitudeCodec.encode(residual, Uint32Array.of(0, 1, 6, 7), context(0, 20));
  // In units of 0.5: (4 + 2) / 2, then 7, then 1.
  expect(encoded.magnitudes).toEqual([6, 14, 2]);
  expect([...delta.values]).toEqual([6, -6, -14, 2]);
});

test('a magnitude is one unit at least, and bounded', () => {
  const small = signMagnitudeCodec.encode(residualOf(0.01), Uint32Array.of(0), context(0, 4));
  expect(small.encoded.magnitudes).toEqual([1]);
  const large = signMagnitudeCodec.encode(residualOf(-1e30), Uint32Array.of(0), context(0, 4));
  expect([...large.delta.values]).toEqual([-MAX_MAGNITUDE]);
});

test('an empty update contains only the count', () => {
  const { encoded, delta } = signMagnitudeCodec.encode(residualOf(), new Uint32Array(0), context(0, 60_000));
  expect(encoded).toEqual({ magnitudes: [], payload: new Uint8Array(2) });
  expect(delta.values.length).toBe(0);
});

test('requires one in-bounds magnitude for each tensor in the update', () => {
  const { encoded } = signMagnitudeCodec.encode(residualOf(1, 1, 1, 1, 1), Uint32Array.of(0, 4), context(0, 7));
  for (const magnitudes of [[2], [2, 2, 2], [2, 0], [2, 1.5], [2, MAX_MAGNITUDE + 1], [2, -2], []]) {
    expect(() => signMagnitudeCodec.decode({ ...encoded, magnitudes }, context(0, 7))).toThrow(invalid);
  }
  const bounds = { ...encoded, magnitudes: [1, MAX_MAGNITUDE] };
  expect([...signMagnitudeCodec.decode(bounds, context(0, 7)).values]).toEqual([1, MAX_MAGNITUDE]);
});

test('a count beyond the bytes received is rejected before anything is allocated', () => {
  // 16 bits for the count of a range of 65,535.
  const payload = Uint8Array.of(0xff, 0xff, 0, 0, 0);
  expect(() => signMagnitudeCodec.decode({ magnitudes: [1], payload }, context(0, 65_535))).toThrow(/is truncated/);
});

test('a count beyond the range is rejected', () => {
  const payload = Uint8Array.of(0xff, 0xff, 0xff);
  expect(() => signMagnitudeCodec.decode({ magnitudes: [1], payload }, context(0, 4))).toThrow(/more entries/);
});

test('positions and signs at 1 % density come within 3 % of their entropy', () => {
  const random = seededRandom('entropy');
  const size = 600_000;
  const residual = new Float32Array(size).map(() => random.normal());
  const positions = Uint32Array.from([...residual.keys()].filter(() => random.uniform() < 0.01));
  expect(positions.length).toBeGreaterThan(5000);
  const density = positions.length / size;
  const entropy = -(density * Math.log2(density) + (1 - density) * Math.log2(1 - density)) / density + 1;

  const wide = { layout: layoutOf([{ name: 't', shape: [size] }]), range: { low: 0, high: size }, unit: 2 ** -24 };
  const { encoded } = signMagnitudeCodec.encode(residual, positions, wide);
  expect((8 * encoded.payload.length) / positions.length).toBeLessThan(1.03 * entropy);
});
