import { describe, expect, test } from 'vitest';
import { SplitData } from '../../loop/client/passes.ts';
import { splitArray, splitAsyncStream, splitStream } from '../../loop/client/split.ts';
import { lanesOfShare } from '../../peer/data/lanes.ts';
import { permutation } from '../../src/support/permutation.ts';

const items = Array.from({ length: 50 }, (_, index) => index);
const dataOf = (shard: number, skipsEpochs = false) =>
  new SplitData({ shares: 3, lanes: lanesOfShare(shard), sets: [] }, skipsEpochs);
const sorted = (values: readonly number[]) => values.toSorted((a, b) => a - b);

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

const kinds: [string, (data: SplitData) => Iterable<number> | AsyncIterable<number>][] = [
  ['an array', (data) => splitArray(items, data.add(items.length), 0)],
  ['a stream', (data) => splitStream(new Set(items), data.add(0))],
  ['an asynchronous stream', (data) => splitAsyncStream(asyncItems, data.add(0))],
];

/** Takes a step on each item of a pass, up to `limit`. */
async function train(data: SplitData, share: Iterable<number> | AsyncIterable<number>, limit = 99, onStep = () => {}) {
  const trained = [];
  for await (const item of share) {
    trained.push(item);
    data.afterStep();
    onStep();
    if (trained.length === limit) break;
  }
  return trained;
}

describe.each(kinds)('the shares of %s', (_, split) => {
  test('are disjoint and complete, and change with the epoch', async () => {
    const shares = [0, 1, 2].map((shard) => split(dataOf(shard)));
    const [first, second] = [await Promise.all(shares.map(collect)), await Promise.all(shares.map(collect))];
    for (const epoch of [first, second]) expect(sorted(epoch.flat())).toEqual(items);
    for (const [shard, share] of first.entries()) expect(new Set(second[shard])).not.toEqual(new Set(share));
  });

  test.each([false, true])('go on where an earlier process was; skipping epochs: %s', async (skipsEpochs) => {
    const whole = split(dataOf(1));
    const epochs = [await collect(whole), await collect(whole), await collect(whole)];
    const [earlier, later] = [dataOf(1), dataOf(1, skipsEpochs)];
    const share = split(earlier);
    await train(earlier, share);
    await train(earlier, share, 7);
    later.deal = { ...later.deal, sets: earlier.report().sets };
    const resumed = split(later);
    if (!skipsEpochs) expect(await train(later, resumed)).toEqual([]);
    expect([await train(later, resumed), await train(later, resumed)]).toEqual([epochs[1]!.slice(7), epochs[2]]);
  });

  test('are not disturbed by an evaluation in the middle of an epoch', async () => {
    const [data, whole] = [dataOf(1), split(dataOf(1))];
    const share = split(data);
    for (let epoch = 0; epoch < 2; epoch++) {
      const trained = [];
      for await (const item of share) {
        trained.push(item);
        data.afterStep();
        if (trained.length === 2) expect((await collect(share)).length).toBeGreaterThanOrEqual(16);
      }
      expect(trained).toEqual(await collect(whole));
    }
  });

  test('include the rest of a lost share, even if that is behind', async () => {
    const [lost, survivor] = [dataOf(2), dataOf(0)];
    const before = await train(lost, split(lost), 3);
    let steps = 0;
    const takeOver = () => {
      if (++steps === 10) survivor.deal = { shares: 3, lanes: [0, 2].flatMap(lanesOfShare), sets: lost.report().sets };
    };
    const after = await train(survivor, split(survivor), 99, takeOver);
    expect(sorted([...before, ...after, ...(await collect(split(dataOf(1))))])).toEqual(items);
  });
});

test('a generator resumes, and has one pass', async () => {
  const [earlier, later] = [dataOf(1), dataOf(1)];
  const before = await train(earlier, splitStream(items.values(), earlier.add(0)), 5);
  later.deal = { ...later.deal, sets: earlier.report().sets };
  const share = splitStream(items.values(), later.add(0));
  expect([...before, ...share]).toEqual(items.filter((item) => item % 3 === 1));
  expect([...share]).toEqual([]);
});

test('the share of an array has its stated length', () => {
  const shares = [0, 1, 2].map((shard) => splitArray(items, dataOf(shard).add(items.length), 0));
  expect(shares.map((share) => [share.length, [...share].length])).toEqual([
    [17, 17],
    [17, 17],
    [16, 16],
  ]);
});

test.each([1, 2, 5, 64, 65, 1000])('a permutation of %i numbers has each of them once', (length) => {
  const all = Array.from({ length }, (_, index) => index);
  expect(sorted(all.map(permutation(length, 7, 3)))).toEqual(all);
});

test('an array has the order that python/tests/test_shared_data.py expects of the Python client', () => {
  const share = splitArray(items, dataOf(1).add(items.length), 7);
  expect([[...share].slice(0, 4), [...share].slice(0, 4)]).toEqual([
    [17, 24, 34, 49],
    [0, 25, 31, 17],
  ]);
});
