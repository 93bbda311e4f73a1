import * as tf from '@tensorflow/tfjs-core';
import { expect, test } from 'vitest';
import { type Swarm, simulateLoop } from '../../api/swarm.ts';
import { DataRecord } from '../../loop/client/data-record.ts';
import { useCpuBackend } from '../support/cpu-backend.ts';
import { failureOf } from '../support/failures.ts';

await useCpuBackend();

const items = Array.from({ length: 50 }, (_, index) => index);
const EPOCHS = 8;

type Loop = (swarm: Swarm, train: (share: Iterable<number>) => Promise<void>, isResumed: boolean) => Promise<void>;

/** Runs a loop that crashes in its seventh epoch. Returns the step at which it resumed, and the items since. */
async function resume(loop: Loop) {
  let starts = 0;
  const [result] = await simulateLoop(
    async (join) => {
      const [w, trained, isResumed] = [new Float32Array(4), [] as number[], starts++ > 0];
      const swarm = await join({ tensors: { w } });
      const train = async (share: Iterable<number>) => {
        for (const item of share) {
          trained.push(item);
          w[item % 4]! += 0.01;
          await swarm.step();
        }
      };
      await loop(swarm, train, isResumed);
      const { steps } = swarm;
      await swarm.finish();
      return { steps, trained };
    },
    {
      peers: 1,
      stepMs: 1000,
      faults: [
        { kind: 'crash', atMs: 330_000, peer: 0 },
        { kind: 'start', atMs: 331_000, peer: 0 },
      ],
    },
  );
  expect([starts, result!.steps]).toEqual([2, EPOCHS * items.length]);
  expect(result!.trained.length).toBeLessThan(2 * items.length);
}

async function eachEpoch(train: () => Promise<void>): Promise<void> {
  for (let epoch = 0; epoch < EPOCHS; epoch++) await train();
}

test('a loop that splits its data in each epoch goes on where it was', () =>
  resume((swarm, train) => eachEpoch(() => train(swarm.split(items)))));

test('a loop may index its share by the step', () =>
  resume((swarm, train) => {
    const share = [...swarm.split(items)];
    return train(
      Array.from({ length: EPOCHS }, () => share)
        .flat()
        .slice(swarm.steps),
    );
  }));

test.each<[string, Loop]>([
  ['copies its share', (swarm, train) => eachEpoch(() => train([...swarm.split(items)]))],
  ['more than 4 data sets', (swarm, train) => eachEpoch(() => train(swarm.split([...items])))],
  [
    'their order differ',
    (swarm, train, isResumed) => {
      const share = swarm.split(isResumed ? items.toReversed() : items);
      return eachEpoch(() => train(share));
    },
  ],
])('a resume is refused: %s', async (cause, loop) => {
  await expect(resume(loop)).rejects.toMatchObject({ code: 'STATE_UNUSABLE', message: expect.stringContaining(cause) });
});

test('finish throws if a peer is lost with a share that it had copied', async () => {
  const run = simulateLoop(
    async (join) => {
      const w = new Float32Array(4);
      const swarm = await join({ tensors: { w }, onWarning: () => {} });
      for (const item of [...swarm.split([...items, ...items])]) {
        w[item % 4]! += 0.01;
        await swarm.step();
      }
      await swarm.finish();
    },
    { peers: 3, stepMs: 3000, faults: [{ kind: 'crash', atMs: 30_000, peer: 2 }] },
  );
  await failureOf(run, 'SWARM_INCOMPLETE');
});

test('the record compares the contents of items, apart from random and incidental ones', async () => {
  const differenceOf = async (before: ArrayLike<unknown>, after: ArrayLike<unknown>, isChecked = true) => {
    const [first, second] = [new DataRecord(), new DataRecord()];
    first.add(before, true);
    await second.restore(first.tensors);
    return second.add(after, isChecked);
  };
  const rows = (x: number, label = 'cat') => [{ x: tf.tensor([x, Number.NaN]), label }];
  let reads = 0;
  const augmented = new Proxy([0], { get: (_, key) => (key === 'length' ? 1 : reads++) });
  expect(await differenceOf(rows(1), rows(1.000001))).toBeNull();
  expect(await differenceOf(augmented, augmented)).toBeNull();
  expect(await differenceOf(rows(1), rows(2), false)).toBeNull();
  expect(await differenceOf(rows(1), rows(2))).toContain('differ');
  expect(await differenceOf(rows(1), rows(1, 'dog'))).toContain('differ');
  expect(await differenceOf(items, items.slice(1))).toContain('50 items');
});

test('the record compares copies of one array, but not data that is new in each epoch', async () => {
  const differenceAfter = async (...processes: number[][]) => {
    let [record, difference] = [new DataRecord(), null as string | null];
    for (const epochs of processes) {
      const { tensors } = record;
      record = new DataRecord();
      await record.restore(tensors);
      for (const item of epochs) difference ??= record.add([item], true);
    }
    return difference;
  };
  expect(await differenceAfter([1, 1], [1, 1])).toBeNull();
  expect(await differenceAfter([1, 1], [2])).toContain('differ');
  expect(await differenceAfter([1, 2, 2], [3], [4])).toBeNull();
});
