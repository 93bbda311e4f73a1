import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import { labelSkew, shardIndices, shardOf } from '../../../../trainer/data/sampling/split-shards.ts';

function allShards(labels: Int32Array, peers: number, labelsPerPeer: number | null, seed = 1): Uint32Array[] {
  return Array.from({ length: peers }, (_, peer) =>
    shardIndices({ count: labels.length, labels }, { peers, peer, labelsPerPeer, random: seededRandom(seed) }),
  );
}

function labelsOf(labels: Int32Array, shard: Uint32Array): Set<number> {
  return new Set(Array.from(shard, (index) => labels[index]!));
}

const balanced = Int32Array.from({ length: 2000 }, (_, index) => index % 10);

describe('shardIndices', () => {
  it('assigns every sample to one peer, and leaves no peer empty', async () => {
    const cases = fc.record({
      labels: fc.int32Array({ minLength: 1, maxLength: 400, min: 0, max: 12 }),
      peers: fc.integer({ min: 1, max: 40 }),
      labelsPerPeer: fc.option(fc.integer({ min: 1, max: 14 })),
      seed: fc.nat(),
    });
    await fc.assert(
      fc.property(cases, ({ labels, peers, labelsPerPeer, seed }) => {
        fc.pre(labels.length >= peers);
        const shards = allShards(labels, peers, labelsPerPeer, seed);
        const indices = shards.flatMap((shard) => [...shard]).sort((a, b) => a - b);
        expect(indices).toEqual(Array.from(labels, (_, index) => index));
        expect(Math.min(...shards.map((shard) => shard.length))).toBeGreaterThan(0);
      }),
      { numRuns: 500 },
    );
  });

  it('respects labelsPerPeer if the peers can cover all labels', async () => {
    const cases = fc.record({
      peers: fc.integer({ min: 1, max: 40 }),
      labelsPerPeer: fc.integer({ min: 1, max: 9 }),
      seed: fc.nat(),
    });
    await fc.assert(
      fc.property(cases, ({ peers, labelsPerPeer, seed }) => {
        fc.pre(peers * labelsPerPeer >= 10);
        for (const shard of allShards(balanced, peers, labelsPerPeer, seed)) {
          expect(labelsOf(balanced, shard).size).toBe(labelsPerPeer);
        }
      }),
      { numRuns: 30 },
    );
  });

  it('gives ten peers equal shards of two labels', () => {
    expect(allShards(balanced, 10, 2).map((shard) => shard.length)).toEqual(new Array(10).fill(200));
  });

  it('falls back to sorted pieces if the peers cannot cover all labels', () => {
    const shards = allShards(balanced, 4, 2);
    expect(shards.map((shard) => shard.length)).toEqual([500, 500, 500, 500]);
    for (const shard of shards) expect(labelsOf(balanced, shard).size).toBeLessThanOrEqual(4);
  });

  it('splits evenly without labelsPerPeer, with sizes that differ by at most one', () => {
    const sizes = allShards(balanced, 7, null).map((shard) => shard.length);
    expect(Math.max(...sizes) - Math.min(...sizes)).toBeLessThanOrEqual(1);
  });

  it.each([null, 2])(
    'depends on the seed, not on what was drawn from the stream before (labelsPerPeer %s)',
    (labelsPerPeer) => {
      const shard = (seed: number, drawn: number) => {
        const random = seededRandom(seed);
        for (let draw = 0; draw < drawn; draw++) random.uniform();
        return shardIndices({ count: balanced.length, labels: balanced }, { peers: 5, peer: 3, labelsPerPeer, random });
      };
      expect(shard(1, 5)).toEqual(shard(1, 0));
      expect(shard(2, 0)).not.toEqual(shard(1, 0));
    },
  );

  it('refuses fewer samples than peers', () => {
    expect(() => allShards(Int32Array.of(1, 2), 3, null)).toThrow(
      expect.objectContaining({ failure: expect.objectContaining({ code: 'CONFIG_INVALID', field: 'data.train' }) }),
    );
  });
});

it('a text is cut into passages, one for each peer', () => {
  const sharding = { peers: 3, labelsPerPeer: null, random: seededRandom(1) };
  const shards = [0, 1, 2].map((peer) => shardIndices({ count: 7, labels: null, isText: true }, { ...sharding, peer }));
  expect(shards.map((shard) => [...shard])).toEqual([
    [0, 1],
    [2, 3],
    [4, 5, 6],
  ]);
});

it("a peer's own samples are all its shard, as uneven as their labels are", () => {
  const dataset = { train: { count: 4, labels: Int32Array.of(0, 1, 1, 0), read: () => {} }, outputShape: [4] };
  const { indices, skew } = shardOf(dataset, 'own');
  expect([...indices]).toEqual([0, 1, 2, 3]);
  expect(skew).toBeCloseTo(0.5, 12);
});

describe('labelSkew', () => {
  it('is the total variation distance to the labels of the whole set', () => {
    const labels = Int32Array.of(0, 0, 1, 1, 2, 2, 3, 3);
    expect(labelSkew(labels, Uint32Array.of(0, 2, 4, 6), 4)).toBeCloseTo(0, 12);
    expect(labelSkew(labels, Uint32Array.of(0, 1), 4)).toBeCloseTo(0.75, 12);
    expect(labelSkew(labels, Uint32Array.of(0, 1, 2), 4)).toBeCloseTo(0.5, 12);
  });

  it('distinguishes IID shards from skewed ones', () => {
    const skews = (labelsPerPeer: number | null) =>
      allShards(balanced, 10, labelsPerPeer).map((shard) => labelSkew(balanced, shard, 10));
    expect(Math.max(...skews(null))).toBeLessThan(0.25);
    expect(Math.min(...skews(2))).toBeCloseTo(0.8, 2);
  });
});
