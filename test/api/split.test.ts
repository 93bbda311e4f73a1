import { expect, test } from 'vitest';
import { splitArray, splitAsyncStream, splitStream } from '../../loop/client/split.ts';

const items = Array.from({ length: 50 }, (_, index) => index);
const places = [0, 1, 2].map((shard) => ({ shard, peers: 3 }));

async function collect(share: Iterable<number> | AsyncIterable<number>): Promise<number[]> {
  const collected = [];
  for await (const item of share) collected.push(item);
  return collected;
}

const asyncItems = {
  async *[Symbol.asyncIterator]() {
    yield* items;
  },
};

test.each([
  ['an array', places.map((place) => splitArray(items, place, 0))],
  ['a stream', places.map((place) => splitStream(new Set(items), place))],
  ['an asynchronous stream', places.map((place) => splitAsyncStream(asyncItems, place))],
])('the shares of %s are disjoint and complete, and change with the epoch', async (_, shares) => {
  const [first, second] = [await Promise.all(shares.map(collect)), await Promise.all(shares.map(collect))];
  for (const epoch of [first, second]) expect(epoch.flat().sort((a, b) => a - b)).toEqual(items);
  for (const [shard, share] of first.entries()) expect(new Set(second[shard])).not.toEqual(new Set(share));
});

test('the share of an array has its stated length', () => {
  const shares = places.map((place) => splitArray(items, place, 0));
  expect(shares.map((share) => [share.length, [...share].length])).toEqual([
    [17, 17],
    [17, 17],
    [16, 16],
  ]);
});
