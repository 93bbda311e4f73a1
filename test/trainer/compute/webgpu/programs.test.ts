/** @module-tag webgpu */
import { type Tensor, tensor1d, tidy } from '@tensorflow/tfjs-core';
import { describe, expect, test } from 'vitest';
import { nearestSigns, signsOf } from '../../../../src/codecs/trellis.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { onBackend } from '../../../../trainer/compute/backends.ts';
import { readSigns, signsOnDevice } from '../../../../trainer/compute/webgpu/nearest-signs.ts';
import { readSelection, selectTopK } from '../../../../trainer/compute/webgpu/top-k.ts';
import { presentBackends } from '../../../support/backends.ts';

const noise = (length: number, zeros = 0) => {
  const random = seededRandom(length);
  return Float32Array.from({ length }, () => (random.uniform() < zeros ? 0 : random.normal()));
};

describe.runIf(presentBackends.includes('webgpu'))('programs for GPUs', () => {
  test.each([
    ['some', 100, { low: 0, high: 100 }, 5],
    ['more than there are', 100, { low: 10, high: 90 }, 80],
    ['one of three', 3, { low: 0, high: 3 }, 1],
    ['few of many', 50_000, { low: 1000, high: 49_000 }, 480],
    ['many of many', 50_000, { low: 0, high: 50_000 }, 9000],
  ])('select the largest entries, with their signs and means: %s', async (_, length, range, wanted) => {
    const values = noise(length, 0.3);
    const middle = (range.low + range.high) >> 1;
    const slots = [
      { low: range.low, high: middle },
      { low: middle, high: range.high },
    ];
    const { words, means } = await onBackend('webgpu', () =>
      tidy(() => ({ ...selectTopK(tensor1d(values), range, wanted, slots) }) as Record<'words' | 'means', Tensor>),
    );
    const found: [position: number, isNegative: boolean][] = [];
    readSelection(await words.data<'int32'>(), range, wanted, (...each) => found.push(each));
    const sizeOf = (position: number) => Math.abs(values[position]!);
    const expected = [...values.keys()]
      .filter((at) => at >= range.low && at < range.high && values[at] !== 0)
      .sort((a, b) => sizeOf(b) - sizeOf(a))
      .slice(0, wanted)
      .sort((a, b) => a - b);
    expect(found).toEqual(expected.map((at) => [at, values[at]! < 0]));
    const magnitudes = await means.data<'float32'>();
    for (const [k, { low, high }] of slots.entries()) {
      const inside = expected.filter((at) => at >= low && at < high);
      expect(magnitudes[k]).toBeCloseTo(
        inside.reduce((sum, at) => sum + sizeOf(at), 0) / Math.max(1, inside.length),
        4,
      );
    }
  });

  test.each([
    [3, 8],
    [512, 8],
    [1300, 5],
  ])('find signs nearly as near as the process does: %i groups of %i', async (groups, perBit) => {
    const values = noise(groups * perBit);
    const words = await onBackend('webgpu', () => tidy(() => signsOnDevice(tensor1d(values), perBit)));
    const { bits, dotProduct } = readSigns(await words.data<'int32'>(), groups);
    const dotProductOf = (bits: Uint8Array) => {
      const signs = new Float32Array(values.length);
      signsOf(bits, perBit, signs);
      return signs.reduce((sum, sign, i) => sum + sign * values[i]!, 0);
    };
    expect(dotProduct / dotProductOf(bits)).toBeCloseTo(1, 5);
    expect(dotProduct).toBeGreaterThan(0.99 * dotProductOf(nearestSigns(values, perBit)));
  });
});
