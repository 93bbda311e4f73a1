import { expect, test } from 'vitest';
import { adaptiveSignsCodec } from '../../../src/codecs/adaptive-signs.ts';
import { signMagnitudeCodec } from '../../../src/codecs/sign-magnitude.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { layoutOf } from '../../support/layouts.ts';

const layout = layoutOf([
  { name: 'kernel', shape: [784, 100] },
  { name: 'bias', shape: [100] },
]);
const context = { layout, range: { low: 0, high: layout.size }, unit: 2 ** -24 };

/**
 * Simulates a top-k update: the entries are in the rows of active inputs, and their signs depend on the output unit.
 */
function step() {
  const random = seededRandom('step');
  const units = Array.from({ length: 100 }, () => random.normal());
  const residual = new Float32Array(layout.size);
  for (let row = 100; row < 684; row++) {
    const activity = Math.max(0, random.normal());
    for (let unit = 0; unit < 100; unit++)
      residual[100 * row + unit] = activity * (units[unit]! + 0.3 * random.normal());
  }
  const threshold = residual.map(Math.abs).sort()[Math.floor(0.99 * residual.length)]!;
  return {
    residual,
    positions: Uint32Array.from([...residual.keys()].filter((i) => Math.abs(residual[i]!) > threshold)),
  };
}

test('decodes to the same delta as sign-magnitude, in fewer bytes', () => {
  const { residual, positions } = step();
  const plain = signMagnitudeCodec.encode(residual, positions, context);
  const adaptive = adaptiveSignsCodec.encode(residual, positions, context);
  expect(adaptive.delta).toEqual(plain.delta);
  expect(adaptive.encoded.magnitudes).toEqual(plain.encoded.magnitudes);
  expect(adaptive.encoded.payload.length).toBeLessThan(0.9 * plain.encoded.payload.length);
});

test('stays close to the entropy on random input', () => {
  const random = seededRandom('entropy');
  const residual = new Float32Array(layout.size).map(() => random.normal());
  const positions = Uint32Array.from([...residual.keys()].filter(() => random.uniform() < 0.05));
  const density = positions.length / layout.size;
  const entropy = -(density * Math.log2(density) + (1 - density) * Math.log2(1 - density)) / density + 1;
  const { payload } = adaptiveSignsCodec.encode(residual, positions, context).encoded;
  expect((8 * payload.length) / positions.length).toBeLessThan(1.03 * entropy);
});

test('pads a payload to one byte per four entries, and rejects a shorter one', () => {
  const residual = new Float32Array(layout.size).fill(1);
  const { encoded, delta } = adaptiveSignsCodec.encode(residual, null, context);
  expect(encoded.payload.length).toBe(layout.size / 4);
  expect(adaptiveSignsCodec.decode(encoded, context)).toEqual(delta);
  const short = { ...encoded, payload: encoded.payload.subarray(0, -1) };
  expect(() => adaptiveSignsCodec.decode(short, context)).toThrow(/is truncated/);
});
