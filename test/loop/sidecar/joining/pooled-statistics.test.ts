import { expect, test } from 'vitest';
import { SharedTensors, type TensorHolder } from '../../../../loop/sidecar/joining/shared-tensors.ts';
import { type ModelTensor, modelLayoutOf } from '../../../../loop/sidecar/model-layout.ts';
import { RegionWriter } from '../../../../peer/accumulator/region.ts';
import { asBytes } from '../../../../src/support/bytes.ts';
import { MemorySpool } from '../../../../src/support/memory-spool.ts';

/** A model with one weight, one frozen value, and the statistics of one feature. */
function siteOf(mean: number, variance: number, samples: number): SharedTensors {
  const scalar = { shape: [1], precision: 'float32' as const };
  const model: ModelTensor[] = [
    { ...scalar, name: 'weight', role: 'trainable', probe: [] },
    { ...scalar, name: 'frozen', role: 'frozen', probe: [7] },
    { ...scalar, name: 'mean', role: 'buffer', probe: [mean], statistic: { layer: 0, moment: 'mean', samples } },
    {
      ...scalar,
      name: 'variance',
      role: 'buffer',
      probe: [variance],
      statistic: { layer: 0, moment: 'variance', samples },
    },
  ];
  const tensors = new SharedTensors(modelLayoutOf(model), () => new MemorySpool());
  for (const [region, values] of [
    ['start', [0]],
    ['constants', [7, mean, variance]],
  ] as const) {
    const writer = new RegionWriter(new MemorySpool());
    writer.append(asBytes(Float32Array.from(values)));
    tensors.regions[region] = writer.finish();
  }
  return tensors;
}

function holderOf(tensors: SharedTensors): TensorHolder {
  return { regions: tensors.describe(), fetch: async (region) => tensors.regions[region]! };
}

function constantsOf({ regions }: SharedTensors): number[] {
  const values = new Float32Array(3);
  regions.constants!.content.readInto(asBytes(values), 0);
  return [...values];
}

test.each([
  ['by their sample counts', siteOf(10, 6, 100), [4, 15]],
  ['alike if one count is unknown', siteOf(10, 6, 0), [6, 20]],
  ['without a site that has not adapted its layer', siteOf(0, 1, 100), [2, 2]],
  ['without a site whose statistics are not finite', siteOf(10, Number.POSITIVE_INFINITY, 100), [2, 2]],
])('the statistics of sites are pooled %s', async (_, other, pooled) => {
  const leader = siteOf(2, 2, 300);
  await leader.poolStatistics([holderOf(other)]);
  await other.adoptStart(holderOf(leader), 'the swarm');
  for (const site of [leader, other]) expect(constantsOf(site)).toEqual([7, ...pooled]);
});

test('a peer takes statistics that differ only slightly from its own', async () => {
  const late = siteOf(100.5, 2, 10);
  await late.adoptStart(holderOf(siteOf(100, 2, 10)), 'the swarm');
  expect(constantsOf(late)).toEqual([7, 100, 2]);
});
