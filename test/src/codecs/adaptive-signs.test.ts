import { expect, test } from 'vitest';
import { adaptiveSignsCode } from '../../../src/codecs/adaptive-signs.ts';
import { signMagnitudeCode } from '../../../src/codecs/sign-magnitude.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { layoutOf } from '../../support/layouts.ts';

const layout = layoutOf([
  { name: 'kernel', shape: [784, 100] },
  { name: 'bias', shape: [100] },
]);
const context = { layout, range: { low: 0, high: layout.size }, unit: 2 ** -24 };

/** The largest entries of a step: those of inputs that were active, falling or rising with their unit. */
function step() {
  const random = seededRandom('step');
  const units = Array.from({ length: 100 }, () => random.normal());
  const pending = new Float32Array(layout.size);
  for (let row = 100; row < 684; row++) {
    const activity = Math.max(0, random.normal());
    for (let unit = 0; unit < 100; unit++)
      pending[100 * row + unit] = activity * (units[unit]! + 0.3 * random.normal());
  }
  const threshold = pending.map(Math.abs).sort()[Math.floor(0.99 * pending.length)]!;
  return { pending, positions: Uint32Array.from([...pending.keys()].filter((i) => Math.abs(pending[i]!) > threshold)) };
}

test('it says what sign-magnitude says, in fewer bytes', () => {
  const { pending, positions } = step();
  const plain = signMagnitudeCode.encode(pending, positions, context);
  const adaptive = adaptiveSignsCode.encode(pending, positions, context);
  expect(adaptive.delta).toEqual(plain.delta);
  expect(adaptive.encoded.magnitudes).toEqual(plain.encoded.magnitudes);
  expect(adaptive.encoded.payload.length).toBeLessThan(0.9 * plain.encoded.payload.length);
});

test('where nothing is to be learnt it takes hardly more than the entropy', () => {
  const random = seededRandom('entropy');
  const pending = new Float32Array(layout.size).map(() => random.normal());
  const positions = Uint32Array.from([...pending.keys()].filter(() => random.uniform() < 0.05));
  const density = positions.length / layout.size;
  const entropy = -(density * Math.log2(density) + (1 - density) * Math.log2(1 - density)) / density + 1;
  const { payload } = adaptiveSignsCode.encode(pending, positions, context).encoded;
  expect((8 * payload.length) / positions.length).toBeLessThan(1.03 * entropy);
});

test('what is foreseeable still takes a byte for every four entries, and fewer are refused', () => {
  const pending = new Float32Array(layout.size).fill(1);
  const { encoded, delta } = adaptiveSignsCode.encode(pending, null, context);
  expect(encoded.payload.length).toBe(layout.size / 4);
  expect(adaptiveSignsCode.decode(encoded, context)).toEqual(delta);
  const short = { ...encoded, payload: encoded.payload.subarray(0, -1) };
  expect(() => adaptiveSignsCode.decode(short, context)).toThrow(/ends early/);
});
