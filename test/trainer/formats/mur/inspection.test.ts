import { expect, test } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import { encodeContainer } from '../../../../trainer/formats/mur/encode-container.ts';
import { inspect } from '../../../../trainer/formats/mur/inspection.ts';
import { readContainer } from '../../../../trainer/formats/mur/read-container.ts';
import { inPieces, randomContainer } from '../../../support/containers.ts';

test('reports the size and entropy of each tensor', async () => {
  const random = randomContainer(seededRandom(1), 'mlp-100');
  // A quarter is pruned and the rest is spread evenly over three values, so the entropy is two bits per entry.
  const codes = Uint8Array.from({ length: 1000 }, (_, i) => i % 4);
  const output = { codes, codebook: Float32Array.of(-1, 0.5, 1) };
  const container = { ...random, tensors: random.tensors.with(2, output) };
  const bytes = encodeContainer(container);
  const stored = await readContainer('a.mur', inPieces(bytes));
  const inspection = inspect(stored);
  expect(inspection).toMatchObject({ model: 'mlp-100', fingerprint: container.fingerprint, parameters: 79_510 });
  expect(inspection.bytes).toBe(bytes.length);
  expect(inspection.ratio).toBeCloseTo((4 * 79_510) / bytes.length);
  expect(inspection.tensors[2]).toEqual({
    name: 'dense_2/kernel',
    shape: [100, 10],
    density: 0.75,
    ...stored.storage[2],
    bitsPerEntry: (8 * stored.storage[2]!.bytes) / 1000,
    entropyBytes: 250,
    values: 3,
  });
  expect(inspection.tensors[3]).toMatchObject({ coder: 'float32', values: null, entropyBytes: null, density: 1 });
  const kept = inspection.tensors.reduce((sum, { density, shape }) => sum + density * shape[0]! * (shape[1] ?? 1), 0);
  expect(inspection.density).toBeCloseTo(kept / 79_510);
});
