/** @module-tag slow */

import { expect, test } from 'vitest';
import { entriesIn } from '../../../loop/sidecar/syncing/entry-chunks.ts';
import { BLOCK_POSITIONS, STRIP_POSITIONS, UpdateQueue } from '../../../peer/accumulator/update-queue.ts';
import { createChunk } from '../../../peer/accumulator/vectors/replica-weights.ts';
import { addScaled } from '../../../src/kernels/elementwise.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { runAtOnce } from '../../../src/support/sliced-task.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import { type LoopInit, type SimulatedLoop, STEP_MS } from '../../support/simulated-loops.ts';

/** With steps of half a second, this budget is 0.06 bits per parameter and step. */
const SLOW = { size: 2 ** 17, initial: 0, budget: 2_000 };
const SMALL = { size: 6_000, streaming: 'always' } as const;
const TWO_TENSORS = { ...SMALL, headSize: 1_000 };
const ACCELERATED = { ...SMALL, isAccelerated: true };

function scenario(
  name: string,
  peers: number,
  init: Partial<LoopInit>,
  body: (loops: SimulatedLoop[], world: LoopWorld) => Promise<void>,
) {
  test(name, () => {
    const world = new LoopWorld();
    return world.run(async () => body(await world.joinAll(peers, () => init), world));
  });
}

const trainAll = (loops: readonly SimulatedLoop[], steps: number) =>
  Promise.all(loops.map((loop) => loop.train(steps)));

async function expectOneModel(loops: readonly SimulatedLoop[]) {
  const results = await Promise.all(loops.map((loop) => loop.finish()));
  expect(results.map(({ isComplete }) => isComplete)).not.toContain(false);
  expect(new Set(results.map(({ report }) => report.fingerprint)).size).toBe(1);
  return results;
}

scenario(
  'on a slow link, a sync moves one partition, and the budget holds to the end',
  3,
  SLOW,
  async (loops, world) => {
    // Only a few weights have to move, as in a real model.
    const pull =
      ({ weights }: SimulatedLoop) =>
      () => {
        for (let i = 0; i < weights.length; i += 100) weights[i]! += 0.05 * (1 - weights[i]!);
      };
    await Promise.all(loops.map((loop) => loop.train(200, pull(loop))));
    const { partition } = loops[0]!.sidecar.sync.plan;
    expect(partition!.high - partition!.low).toBe(SLOW.size / 2);
    for (const { report } of await expectOneModel(loops))
      expect(report.bytesSent).toBeLessThan(1.1 * SLOW.budget * (world.clock.nowMs() / 1000));
    expect(world.clock.nowMs()).toBeLessThan(130_000);
    expect(loops[0]!.weights[100]).toBeCloseTo(1, 1);
  },
);

scenario('a peer that streams alone trains as it would without a swarm', 1, SMALL, async ([loop]) => {
  await loop!.train(60);
  expect(loop!.error).toBeLessThan(1e-3);
  await loop!.finish();
  expect(loop!.error).toBeLessThan(1e-3);
});

scenario('received updates reach the weights before their partition is synced', 2, SMALL, async ([idle, busy]) => {
  await Promise.all([idle!.train(4, () => {}), busy!.train(4)]);
  const changed = idle!.weights.findLastIndex((value) => value !== 0);
  expect(changed).toBeGreaterThan(SMALL.size / 2);
});

scenario('the steps of a bad batch are discarded in all partitions', 2, SMALL, async (loops) => {
  const [, faulty] = loops;
  await trainAll(loops, 200);
  await faulty!.train(1, () => faulty!.weights.fill(1000));
  await trainAll(loops, 40);
  await expectOneModel(loops);
  expect(faulty!.warnings).toContain('UPDATE_DISCARDED');
  expect(loops[0]!.error).toBeLessThan(0.05);
});

scenario('weights that all peers load in mid-run are not forgotten', 2, SMALL, async (loops) => {
  const jitter = ({ weights, name }: SimulatedLoop) => {
    const random = seededRandom(name);
    return () => weights.set(weights.map((value) => value + 1e-4 * random.normal()));
  };
  await Promise.all(loops.map((loop) => loop.train(40, jitter(loop))));
  for (const { weights } of loops) weights.fill(0.5);
  await Promise.all(loops.map((loop) => loop.train(60, jitter(loop))));
  await expectOneModel(loops);
  for (const value of loops[0]!.weights) expect(Math.abs(value - 0.5)).toBeLessThan(0.01);
});

scenario(
  'a peer warns in its first steps if its budget is too low for the swarm to gain',
  2,
  { size: 2 ** 21, budget: 300 },
  async (loops) => {
    await Promise.all(loops.map(({ weights }, shard) => loops[shard]!.train(10, () => void (weights[shard]! += 1e-3))));
    expect(loops[0]!.warnings).toContain('LINK_TOO_SLOW');
  },
);

scenario(
  'a peer whose syncs are slow sends less often, counts their time, and says so',
  2,
  { ...SMALL, pauseMs: 5000 },
  async (loops) => {
    await trainAll(loops, 300);
    const { report } = (await expectOneModel(loops))[0]!;
    // It takes the longest pass that a short run may have: eight rounds of four steps.
    expect(report.rounds).toBeCloseTo(300 / 4, -1);
    expect(Math.abs(report.blockedSeconds / 5 - report.rounds)).toBeLessThanOrEqual(1);
    expect([report.limit, loops[0]!.warnings]).toEqual(['sidecar', expect.arrayContaining(['SIDECAR_TOO_SLOW'])]);
  },
);

scenario(
  'a loop that trains a sparse table waits for its planned syncs',
  2,
  { size: 2 ** 14, shapes: [[2 ** 11, 8]], streaming: 'always', pauseMs: 5000 },
  async (loops) => {
    const random = seededRandom('rows');
    const touchRows = ({ weights }: SimulatedLoop) => {
      for (let k = 0; k < 16; k++) weights[Math.floor(random.uniform() * weights.length)]! += 1e-3 * random.normal();
    };
    for (const steps of [6, 94]) {
      await Promise.all(loops.map((loop) => loop.train(steps, () => touchRows(loop))));
      const { sync, activity } = loops[0]!.sidecar;
      expect(sync.plan.patience).toBe(activity.estimate!.plan.steps);
    }
  },
);

for (const [limit, init] of [
  ['sidecar', { costs: { copyMs: 5, encodingMs: 0 } }],
  ['device', { isAccelerated: true, pauseMs: 400 }],
] as const) {
  scenario(
    `a peer that the ${limit} makes slower than one machine says so early`,
    2,
    { ...SMALL, stepMs: 20, ...init },
    async (loops) => {
      await trainAll(loops, 100);
      // The loops also take the same first step.
      const warning = loops[0]!.events.findLast(
        (event) => event.type === 'warning' && event.code === 'SLOWER_THAN_ONE_MACHINE',
      );
      expect(warning).toMatchObject({ message: expect.stringContaining(`because of the ${limit}`) });
      expect((await expectOneModel(loops))[0]!.report.limit).toBe(limit);
    },
  );
}

scenario('a peer names a short run as its limit', 2, { size: 2 ** 17, stepMs: 50, maxSteps: 40 }, async (loops) => {
  await trainAll(loops, 40);
  expect((await expectOneModel(loops))[0]!.report.limit).toBe('short run');
});

scenario(
  'the budget of untouched tensors goes to those that train',
  2,
  { size: 2 ** 19, budget: 4000, stepMs: 500 },
  async (loops) => {
    const [random, trained] = [seededRandom('head'), 2 ** 17];
    const noise = Float32Array.from({ length: 2 * trained }, () => random.uniform() - 0.5);
    const train = (steps: number) =>
      Promise.all(
        loops.map((loop) =>
          loop.train(steps, () => {
            const from = random.below(trained);
            addScaled(loop.weights.subarray(0, trained), noise.subarray(from, from + trained), 1e-3);
          }),
        ),
      );
    await train(60);
    const before = loops[0]!.sidecar.activity.bytesSent;
    await train(120);
    const share = (loops[0]!.sidecar.activity.bytesSent - before) / (60 * 4000);
    expect(share).toBeGreaterThan(0.75);
    expect(share).toBeLessThan(1);
  },
);

test('the queue drops a synced range, and adds up the entries of different updates', () => {
  const queue = new UpdateQueue(2 * BLOCK_POSITIONS);
  const add = (positions: number[], values: number[]) =>
    queue.add({ offset: 0, positions: Uint32Array.from(positions), values: Int32Array.from(values) });
  add([1, 3, 20, 30, 31, BLOCK_POSITIONS], [1, 2, 3, 4, 5, 6]);
  add([2, 3, 25, 31], [10, 20, 30, 40]);
  queue.drop({ low: 20, high: 30 });
  const take = (low: number, high: number) => {
    const entries: string[] = [];
    queue.drain({ low, high }, (position, sum) => entries.push(`${position}: ${sum}`));
    return entries;
  };
  expect(take(2, 31)).toEqual(['2: 10', '3: 22', '30: 4']);
  expect(take(0, 2 * BLOCK_POSITIONS)).toEqual(['1: 1', '31: 45', `${BLOCK_POSITIONS}: 6`]);
  expect(take(0, 2 * BLOCK_POSITIONS)).toEqual([]);
});

scenario('the updates of seven senders reach the loop as one piece per tensor', 8, TWO_TENSORS, async (loops) => {
  const [idle, ...busy] = loops;
  await trainAll(busy, 20);
  const { pieces, next } = runAtOnce(idle!.sidecar.sync.collect(entriesIn(createChunk()), 0, false));
  expect([pieces.map(({ tensor }) => tensor), next]).toEqual([[0, 1], null]);
});

scenario(
  'on an accelerator, a sync begins after each step, before the last has ended',
  2,
  ACCELERATED,
  async (loops) => {
    await trainAll(loops, 200);
    const results = await expectOneModel(loops);
    expect(results[0]!.report.rounds).toBeGreaterThan(190);
    expect(loops[0]!.error).toBeLessThan(0.05);
  },
);

scenario('updates that are on their way to an accelerator do not count as steps', 2, ACCELERATED, async (loops) => {
  const [idle, busy] = loops;
  const { weights, sync } = idle!.sidecar;
  const upload = sync.rule.upload.bind(sync.rule);
  let largestStep = 0;
  sync.rule.upload = (values, offset) => {
    const change = weights.changeTo(values, offset);
    largestStep = Math.max(largestStep, ...values.map((_, k) => Math.abs(change.at(k))));
    return upload(values, offset);
  };
  await Promise.all([idle!.train(30, () => {}), busy!.train(30)]);
  expect(idle!.error).toBeLessThan(0.2);
  await expectOneModel(loops);
  expect(largestStep).toBeLessThan(1e-6);
});

scenario(
  'a bad batch on an accelerator is also discarded from the sync that has begun',
  2,
  ACCELERATED,
  async (loops) => {
    const [, faulty] = loops;
    await trainAll(loops, 200);
    await faulty!.train(1, () => faulty!.weights.fill(1000));
    await trainAll(loops, 60);
    await expectOneModel(loops);
    expect(faulty!.warnings).toContain('UPDATE_DISCARDED');
    expect(loops[0]!.error).toBeLessThan(0.05);
  },
);

test('a checkpoint that is stuck on a slow disk does not hold up a streamed sync', () => {
  const world = new LoopWorld();
  let writes = 0;
  const { replace } = world.disk;
  const slowly = async function* (pieces: AsyncIterable<Uint8Array> | Iterable<Uint8Array>) {
    writes++;
    for await (const piece of pieces) yield world.pass(10_000).then(() => piece);
  };
  Object.assign(world.disk, {
    replace: (path: string, content: Uint8Array | AsyncIterable<Uint8Array>) =>
      replace(path, path.endsWith('checkpoint') && !(content instanceof Uint8Array) ? slowly(content) : content),
  });
  return world.run(async () => {
    const loops = await world.joinAll(2, (shard) => ({ ...SMALL, state: `state${shard}` }));
    const startMs = world.clock.nowMs();
    await trainAll(loops, 200);
    expect(writes).toBeGreaterThan(0);
    expect(world.clock.nowMs() - startMs).toBeLessThan(201 * STEP_MS);
  });
});

scenario(
  'the head of a frozen model gets the bits of its partition, and nothing of it is forgotten',
  2,
  { size: 2 ** 16, headSize: 200, initial: 0, streaming: 'always', optimizer: 'adaptive' },
  async (loops) => {
    const pull = ({ weights }: SimulatedLoop) => {
      const head = weights.subarray(-200);
      return () => head.set(head.map((value, at) => value + 0.02 * (Math.sin(at) - value)));
    };
    await Promise.all(loops.map((loop) => loop.train(150, pull(loop))));
    const shared = loops[0]!.sidecar.weights.shared(2 ** 16 - 200, 200);
    // One peer alone has 5% of the way left.
    expect(Math.max(...shared.map((value, at) => Math.abs(value - Math.sin(at))))).toBeLessThan(0.1);
  },
);

test.each([
  ['sparse', [997, 31, 62]],
  ['crowded', [3, 7, 997]],
])('the queue sums %s updates across strips and blocks, in parts that fit a chunk', (_, strides) => {
  const size = BLOCK_POSITIONS + 3 * STRIP_POSITIONS;
  const queue = new UpdateQueue(size);
  const expected = new Float32Array(size);
  for (const [index, stride] of strides.entries()) {
    const offset = 100_000 * index;
    const positions = Uint32Array.from({ length: (size - offset) / stride }, (_, k) => k * stride);
    queue.add({ offset, positions, values: new Int32Array(positions.length).fill(stride) });
    for (const position of positions) expected[offset + position]! += stride;
  }
  for (const { count } of queue.filledParts({ low: 0, high: size })) expect(count).toBeLessThanOrEqual(STRIP_POSITIONS);
  const sums = new Float32Array(size);
  for (const low of [300_001, 0])
    queue.drain({ low, high: size }, (position, sum) => {
      sums[position] = sum;
    });
  expect(sums.findIndex((sum, position) => sum !== expected[position])).toBe(-1);
});
