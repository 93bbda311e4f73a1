import { expect, test } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import { labelSkew, shardIndices } from '../../../../trainer/data/sampling/split-shards.ts';
import { countsByPeer, type UnequalSplit } from '../../../../trainer/data/sampling/unequal-shards.ts';

const labels = Int32Array.from({ length: 2000 }, (_, index) => index % 10);
const shardsOf = (peers: number, split: UnequalSplit, seed = 1) =>
  Array.from({ length: peers }, (_, peer) =>
    shardIndices(
      { count: labels.length, labels },
      { ...split, peers, peer, labelsPerPeer: null, random: seededRandom(seed) },
    ),
  );

test.each([{ dirichlet: 0.001 }, { dirichlet: 0.5, sizes: [9, 1] }, { sizes: [1e9, 1] }])(
  'with %o, each sample is in one shard, and no shard is empty',
  (split) => {
    const shards = shardsOf(16, split);
    expect(Math.min(...shards.map(({ length }) => length))).toBeGreaterThan(0);
    expect(shards.flatMap((shard) => [...shard]).sort((a, b) => a - b)).toEqual([...labels.keys()]);
  },
);

test('sizes are relative, and assigned round-robin', () => {
  expect(shardsOf(4, { sizes: [4, 1] }).map(({ length }) => length)).toEqual([800, 200, 800, 200]);
});

test('a lower concentration gives more skew, and a seed gives one split', () => {
  const skewOf = (dirichlet: number) => labelSkew(labels, shardsOf(4, { dirichlet })[0]!, 10);
  expect(skewOf(0.1)).toBeGreaterThan(0.4);
  expect(skewOf(1000)).toBeLessThan(0.05);
  expect(shardsOf(4, { dirichlet: 1 })).toEqual(shardsOf(4, { dirichlet: 1 }));
  expect(shardsOf(4, { dirichlet: 1 }, 2)).not.toEqual(shardsOf(4, { dirichlet: 1 }));
});

test.each([0.1, 0.5, 4])(
  'the shares have the variance of a Dirichlet distribution with a concentration of %f',
  (dirichlet) => {
    const counts = countsByPeer(Array(4000).fill(1000), 4, { dirichlet }, seededRandom(1)).flat();
    const variance = counts.reduce((sum, count) => sum + (count / 1000 - 1 / 4) ** 2, 0) / counts.length;
    expect(variance / (3 / 16 / (4 * dirichlet + 1))).toBeCloseTo(1, 1);
  },
);
