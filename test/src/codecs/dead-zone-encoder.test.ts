import { expect, test } from 'vitest';
import { deadZoneCodec } from '../../../src/codecs/dead-zone.ts';
import { encodeWithDeadZone } from '../../../src/codecs/dead-zone-encoder.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { layoutOf } from '../../support/layouts.ts';

const SIZE = 50_000;
const random = seededRandom('dead zone');
const tensorOf = (entry: (index: number) => number, length = SIZE) =>
  Float32Array.from({ length }, (_, index) => 1e-3 * entry(index));
const TENSORS = {
  noise: tensorOf(() => random.normal()),
  'heavy tails': tensorOf(() => random.normal() * Math.exp(2 * random.normal())),
  'equal magnitudes': tensorOf(() => Math.sign(random.normal())),
};

async function encode(tensors: readonly Float32Array[], rate: number) {
  const layout = layoutOf(tensors.map(({ length }, index) => ({ name: `t${index}`, shape: [length] })));
  const residual = Float32Array.from(tensors.flatMap((tensor) => [...tensor]));
  const context = { layout, range: { low: 0, high: layout.size }, unit: 2 ** -24 };
  const { encoded, delta } = await encodeWithDeadZone(residual, rate, context);
  expect(deadZoneCodec.decode(encoded, context)).toEqual(delta);
  const energy = energyOf(residual);
  for (const [k, position] of delta.positions!.entries()) residual[position]! -= context.unit * delta.values[k]!;
  return {
    bits: (8 * encoded.payload.length) / layout.size,
    left: energyOf(residual) / energy,
    positions: delta.positions!,
  };
}

const energyOf = (values: Float32Array) => values.reduce((sum, value) => sum + value ** 2, 0);

test.each(Object.entries(TENSORS))('an update of %s has its rate', async (_, tensor) => {
  for (const rate of [0.02, 0.1, 1.25]) {
    const { bits, left } = await encode([tensor], rate);
    // Heavy tails need fewer bits than the highest rate.
    expect(bits / rate).toBeGreaterThan(left < 0.05 ? 0 : 0.85);
    expect(bits / rate).toBeLessThan(1.05);
  }
});

test('an update of noise with two bits per entry leaves under a fifth of its energy', async () => {
  expect((await encode([TENSORS.noise], 2)).left).toBeLessThan(0.2);
});

test('the bits of a frozen tensor go to the head beside it', async () => {
  const { left, bits } = await encode([new Float32Array(SIZE), TENSORS.noise.subarray(0, 500)], 0.1);
  expect(left).toBeCloseTo(0, 1);
  expect(bits).toBeLessThan(0.1);
});

test('rare rows of very different sizes are all captured', async () => {
  const rows = tensorOf((index) => (index % 5_000 < 16 ? random.normal() * 2 ** (index / 5_000) : 0));
  expect((await encode([rows], 0.05)).left).toBeLessThan(0.01);
});

test('a scalar is sent beside a large tensor at any rate', async () => {
  expect((await encode([TENSORS.noise, Float32Array.of(1e-6)], 0.001)).positions.at(-1)).toBe(SIZE);
});

test('a value that is not finite is reported as divergence', async () => {
  await expect(encode([Float32Array.of(1, Number.NaN)], 0.1)).rejects.toThrow(/learningRate/);
});

test('a large tensor gets the bits of a frozen one, although its sample was taken for fewer', async () => {
  const { bits, positions } = await encode([new Float32Array(3 * SIZE), TENSORS.noise], 0.1);
  expect(bits).toBeCloseTo(0.1, 2);
  const magnitudes = TENSORS.noise.map(Math.abs);
  const least = Math.min(...Array.from(positions, (position) => magnitudes[position - 3 * SIZE]!));
  expect(magnitudes.filter((value) => value > 1.04 * least).length).toBeLessThan(positions.length);
});
