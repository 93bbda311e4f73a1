import { expect, test } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import { createCompressor } from '../../../../trainer/compression/model/create-compressor.ts';
import { kernelsOf } from '../../../../trainer/compression/pruners/filters.ts';
import { modelSpecOf } from '../../../../trainer/models/model-spec.ts';
import { topologyOf } from '../../../../trainer/models/zoo.ts';

test('at a density of a half, no block of four inputs keeps more than two weights', () => {
  const { layout } = modelSpecOf(topologyOf('mlp-100').topology);
  const compressor = createCompressor(layout, { density: 0.5, levels: null, pruner: '2:4' });
  const [weights, pruned, random] = [new Float32Array(layout.size), new Float32Array(layout.size), seededRandom(1)];
  for (const progress of [0.3, 0.5, 0.7, 0.9]) {
    weights.set(weights.map((each) => each + random.normal()));
    compressor.refresh(weights, progress);
  }
  compressor.compress(weights, pruned);
  for (const { offset, size, shape } of kernelsOf(layout)) {
    const [outputs, counts] = [shape[1]!, new Uint8Array(size / 4)];
    for (let i = 0; i < size; i++)
      counts[outputs * Math.floor(i / outputs / 4) + (i % outputs)]! += Number(pruned[offset + i] !== 0);
    expect(Math.max(...counts)).toBe(2);
    expect(counts.filter((count) => count === 2).length / counts.length).toBeGreaterThan(0.98);
  }
});
