import { expect, test } from 'vitest';
import { scalesCoder } from '../../../../src/compression/tensor-coders/scales.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { entropyBytes, independentTensor } from '../../../support/coded-tensors.ts';

const LEVELS = 15;
const SHAPE = [128, 512];

test('beats the order-0 entropy if units differ in scale', () => {
  const random = seededRandom('scales');
  const scales = Float64Array.from({ length: SHAPE[1]! }, () => Math.exp(0.5 * random.normal()));
  const codes = new Uint8Array(SHAPE[0]! * SHAPE[1]!).map((_, i) => {
    const value = Math.round(1.5 * scales[i % scales.length]! * random.normal());
    return 8 + Math.max(-7, Math.min(7, value));
  });
  const bytes = scalesCoder.encode(codes, { shape: SHAPE, levels: LEVELS });
  expect(bytes.length).toBeLessThan(0.95 * entropyBytes(codes));
});

test('adds little overhead if there is no structure to exploit', () => {
  for (const density of [0.05, 0.5, 1]) {
    const { codes, context } = independentTensor(seededRandom('plain'), SHAPE, LEVELS, density);
    expect(scalesCoder.encode(codes, context).length).toBeLessThan(1.01 * entropyBytes(codes) + 16);
  }
});
