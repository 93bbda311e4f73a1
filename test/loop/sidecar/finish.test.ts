/** @module-tag slow */
import { expect, test } from 'vitest';
import type { LinkSettings } from '../../../protocols/transports/simulated/link-settings.ts';
import { addScaled } from '../../../src/kernels/elementwise.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import type { LoopInit, SimulatedLoop } from '../../support/simulated-loops.ts';

const SIZE = 2 ** 16;
const STREAMED = { size: SIZE, initial: 0, stepMs: 50, streaming: 'always', optimizer: 'adaptive' } as const;
const FAST = { latencyMs: 1, jitterMs: 30 };
const SLOW = { latencyMs: 10, bytesPerSecond: 3_000 };

function scenario(
  name: string,
  link: LinkSettings,
  init: Partial<LoopInit>,
  body: (loops: SimulatedLoop[], world: LoopWorld) => Promise<void>,
) {
  test(name, () => {
    const world = new LoopWorld(link);
    return world.run(async () => body(await world.joinAll(2, () => ({ ...STREAMED, ...init })), world));
  });
}

const random = seededRandom('target');
const target = Float32Array.from({ length: SIZE }, () => random.normal());
const range = (low: number, high: number) => Array.from({ length: high - low }, (_, index) => low + index);

/** The mean squared distance from the target, which is about 1 at the start. */
const errorOf = ({ weights }: SimulatedLoop, entries: readonly number[]) =>
  entries.reduce((sum, at) => sum + (weights[at]! - target[at]!) ** 2, 0) / entries.length;

function pull({ weights }: SimulatedLoop, entries: readonly number[], rate: number): void {
  for (const at of entries) weights[at]! += rate * (target[at]! - weights[at]!);
}

function nudge({ weights }: SimulatedLoop): void {
  for (let at = 0; at < weights.length; at += SIZE) addScaled(weights.subarray(at, at + SIZE), target, 0.01);
}

const trainAll = (loops: readonly SimulatedLoop[], steps: number, entries: readonly number[], rate: number) =>
  Promise.all(loops.map((loop) => loop.train(steps, () => pull(loop, entries, rate))));

/** Finishes, and expects the final model to be about as good on these entries as the best replica was. */
async function expectKept(loops: readonly SimulatedLoop[], entries: readonly number[]) {
  const before = Math.min(...loops.map((loop) => errorOf(loop, entries)));
  const results = await Promise.all(loops.map((loop) => loop.finish()));
  expect(before).toBeLessThan(0.5);
  expect(errorOf(loops[0]!, entries)).toBeLessThan(before + 0.03);
  for (const { isComplete, report } of results) expect([isComplete, report.unpublished! < 0.05]).toEqual([true, true]);
}

const FIRST_HALF = range(0, SIZE / 2);
const HEAD = range(SIZE - 2_000, SIZE);

for (const [name, link] of Object.entries({ fast: FAST, slow: SLOW })) {
  scenario(`the head of a frozen model is kept on a ${name} link`, link, { headSize: HEAD.length }, async (loops) => {
    await trainAll(loops, 200, HEAD, 0.01);
    await expectKept(loops, HEAD);
    expect(loops.flatMap(({ warnings }) => warnings)).not.toContain('TRAINING_UNPUBLISHED');
  });
}

for (const steps of [3, 12, 40]) {
  scenario(`a run of ${steps} steps is kept`, FAST, {}, async (loops) => {
    await trainAll(loops, steps, range(0, SIZE), 0.8 / steps);
    await expectKept(loops, range(0, SIZE));
  });
}

scenario('a run that ends before the head is first synced counts its steps', FAST, { headSize: 40 }, async (loops) => {
  await trainAll(loops, 4, HEAD.slice(-40), 0.25);
  await expectKept(loops, HEAD.slice(-40));
});

scenario('what one peer has published in full and another learns again is not added twice', FAST, {}, async (loops) => {
  const raise = ({ weights }: SimulatedLoop, low: number, rate: number) => {
    for (const at of range(low, low + 100)) weights[at]! += rate * (1 - weights[at]!);
  };
  await Promise.all(loops.map((loop) => loop.train(30, () => raise(loop, 300, 0.1))));
  await loops[0]!.train(30, () => raise(loops[0]!, 0, 0.1));
  raise(loops[1]!, 0, 1);
  await Promise.all(loops.map((loop) => loop.finish()));
  expect(Math.abs(loops[0]!.weights[0]! - 1)).toBeLessThan(0.15);
});

scenario('rows that one peer has seen once keep their whole change', FAST, {}, async (loops) => {
  const rowOf = (shard: number, step: number) => range(0, 512).map((at) => 512 * ((74 * step + shard) % 128) + at);
  const rowsOf = (shard: number) => range(0, 64).flatMap((step) => rowOf(shard, step));
  await Promise.all(
    loops.map((loop, shard) => {
      let step = 0;
      return loop.train(64, () => pull(loop, rowOf(shard, step++), 1));
    }),
  );
  const before = loops.map((loop, shard) => errorOf(loop, rowsOf(shard)));
  await Promise.all(loops.map((loop) => loop.finish()));
  for (const shard of [0, 1]) expect(errorOf(loops[0]!, rowsOf(shard))).toBeLessThan(before[shard]! + 0.05);
  // One peer alone would have learned only its half.
  expect(errorOf(loops[0]!, range(0, SIZE))).toBeLessThan(0.4);
});

// The jump detector samples some of the entries with the first stride, and none of the second peer's with the other.
for (const stride of [16, 64]) {
  scenario(
    `one entry in ${stride} that only one peer trains loses no step once it is known to be private`,
    FAST,
    {},
    async (loops) => {
      const entriesOf = (shard: number) => range(0, SIZE / stride).map((k) => stride * k + shard);
      const stepAt = (at: number) => 0.01 * (1 + (at % 13) / 13);
      const step = ({ weights }: SimulatedLoop, shard: number) => {
        for (const at of entriesOf(shard)) weights[at]! += stepAt(at);
      };
      await Promise.all(loops.map((loop, shard) => loop.train(40, () => step(loop, shard))));
      await Promise.all(loops.map((loop) => loop.finish()));
      for (const [shard, entries] of [0, 1].map(entriesOf).entries()) {
        const keptSteps = entries.reduce((sum, at) => sum + loops[0]!.weights[at]! / stepAt(at), 0) / entries.length;
        // A first sync halves its steps until an earlier partition has had updates of the other peer.
        expect(keptSteps).toBeCloseTo([40, 39][shard]!, 0);
      }
    },
  );
}

scenario('an edit that all peers make before their first step counts once', FAST, {}, async (loops) => {
  const edited = range(0, 8).map((partition) => (partition * SIZE) / 8 + 7);
  const ownOf = (shard: number) => range(0, SIZE / 16).map((k) => 16 * k + shard);
  for (const { weights } of loops) for (const at of edited) weights[at] = 1;
  await Promise.all(loops.map((loop, shard) => loop.train(40, () => pull(loop, ownOf(shard), 0.02))));
  await Promise.all(loops.map((loop) => loop.finish()));
  for (const at of edited) expect(loops[0]!.weights[at]).toBeCloseTo(1, 1);
});

scenario(
  'an edit that all peers make after their last step counts once, even if one is late',
  FAST,
  { headSize: 64 },
  async (loops) => {
    const run = async (loop: SimulatedLoop, shard: number) => {
      await loop.train(40 + 80 * shard, () => pull(loop, FIRST_HALF, 0.02));
      loop.weights.fill(40, -64);
      await loop.finish();
    };
    await Promise.all(loops.map(run));
    expect(loops[0]!.weights.at(-1)).toBeCloseTo(40, 0);
  },
);

for (const loader of [0, 1]) {
  scenario(
    `a common edit counts once if only shard ${loader} also changes all other weights`,
    FAST,
    { headSize: 64 },
    async (loops) => {
      await Promise.all(loops.map((loop) => loop.train(40, () => pull(loop, FIRST_HALF, 0.02))));
      for (const [shard, { weights }] of loops.entries()) weights.fill(40, shard === loader ? 0 : -64);
      await Promise.all(loops.map((loop) => loop.finish()));
      expect(loops[0]!.weights.at(-1)).toBeCloseTo(40, 0);
    },
  );
}

scenario(
  'the work of one peer is kept if the other is paused until the end',
  FAST,
  { maxSteps: 165 },
  async (loops, world) => {
    await trainAll(loops, 15, range(0, SIZE), 0.002);
    world.hub.block(['p1'], ['p0']);
    await trainAll(loops.slice(0, 1), 300, range(0, SIZE), 0.01);
    world.clock.after(10_000, () => world.hub.block([], []));
    await expectKept(loops, range(0, SIZE));
  },
);

scenario(
  'a peer that finishes far behind does not add the steps that another has repeated',
  FAST,
  { maxSteps: 170, logBytes: 2 ** 16 },
  async (loops, world) => {
    const [worker, sleeper] = loops as [SimulatedLoop, SimulatedLoop];
    await trainAll(loops, 20, range(0, SIZE), 0.05);
    await world.pass(200);
    world.hub.block(['p0', 'p1'], ['p0', 'p1']);
    world.hub.disconnect('p0', 'p1');
    await trainAll([worker], 300, range(0, SIZE), 0.1);
    const before = errorOf(worker, range(0, SIZE));
    const finishing = worker.finish();
    while (sleeper.sidecar.activity.peersInReach > 1) await world.pass(100);
    world.hub.block([], []);
    while (sleeper.sidecar.activity.peersInReach < 2) await world.pass(1);
    await world.pass(100);
    await Promise.all([finishing, sleeper.finish()]);
    expect(errorOf(worker, range(0, SIZE))).toBeLessThan(before + 0.0001);
  },
);

scenario('a slow link delivers what matters, however short the run was', SLOW, {}, async (loops) => {
  await trainAll(loops, 100, range(0, SIZE), 0.01);
  const before = Math.min(...loops.map((loop) => errorOf(loop, range(0, SIZE))));
  for (const { report } of await Promise.all(loops.map((loop) => loop.finish())))
    expect(report.unpublished).toBeLessThanOrEqual(0.01);
  expect(errorOf(loops[0]!, range(0, SIZE))).toBeLessThan(before + 0.03);
  expect(loops[0]!.warnings).not.toContain('TRAINING_UNPUBLISHED');
});

/** Trains a matrix toward the target with noisy steps, and returns the steps that `finish` takes, and what it leaves. */
async function finishNoisy(loops: readonly SimulatedLoop[], world: LoopWorld, curved: readonly number[]) {
  const training = loops.map((loop, shard) => {
    const noise = seededRandom(shard);
    return loop.train(400, () => {
      pull(loop, curved, 0.03);
      for (let at = 0; at < MATRIX.size; at++) loop.weights[at]! += 0.02 * noise.normal();
    });
  });
  await Promise.all(training);
  const [before, beganMs] = [Math.min(...loops.map((loop) => errorOf(loop, curved))), world.clock.nowMs()];
  const [result] = await Promise.all(loops.map((loop) => loop.finish()));
  expect(errorOf(loops[0]!, curved)).toBeLessThan(before + 0.03);
  expect(loops[0]!.warnings).not.toContain('TRAINING_UNPUBLISHED');
  return { steps: (world.clock.nowMs() - beganMs) / MATRIX.stepMs, unpublished: result!.report.unpublished! };
}

const MATRIX = { size: 2 ** 14, shapes: [[128, 128]], outputAxes: ['first' as const], stepMs: 200 };
const NARROW = { latencyMs: 10, bytesPerSecond: 1_000 };

scenario('noise that the loss does not depend on takes little of a slow link', NARROW, MATRIX, async (loops, world) => {
  const { steps, unpublished } = await finishNoisy(loops, world, range(0, 128));
  // Publishing all but 1% takes 86 steps.
  expect(steps).toBeLessThan(60);
  expect(unpublished).toBeGreaterThan(0.01);
  expect(unpublished).toBeLessThan(0.15);
});

scenario(
  'a noisy matrix is delivered in full if the loss depends on all of it',
  NARROW,
  MATRIX,
  async (loops, world) => {
    expect((await finishNoisy(loops, world, range(0, MATRIX.size))).unpublished).toBeLessThanOrEqual(0.01);
  },
);

for (const [peers, bytesPerSecond] of [
  [2, 150],
  [4, 600],
] as const) {
  test(`what ${peers} peers have all published counts once, even if it arrives after their last step`, () => {
    const world = new LoopWorld({ latencyMs: 10, bytesPerSecond });
    return world.run(async () => {
      const [loops, all] = [await world.joinAll(peers, () => ({ ...STREAMED, ...MATRIX })), range(0, MATRIX.size)];
      await trainAll(loops, 90, all, 0.1);
      await expectKept(loops, all);
    });
  });
}

// After one step, the whole change is published like an edit.
for (const steps of [1, 20]) {
  scenario(
    `the upload after ${steps} steps does not flood an unmeasured link`,
    SLOW,
    { size: 2 ** 19 },
    async (loops) => {
      await Promise.all(loops.map((loop) => loop.train(steps, () => nudge(loop))));
      for (const { isComplete, report } of await Promise.all(loops.map((loop) => loop.finish())))
        expect([isComplete, report.unpublished! <= 0.01]).toEqual([true, true]);
      expect(loops.flatMap(({ warnings }) => warnings)).not.toContain('CUT_OFF');
    },
  );
}

scenario('the upload waits for receivers that a queue has silenced', FAST, { size: 2 ** 19 }, async (loops, world) => {
  await Promise.all(loops.map((loop) => loop.train(20, () => nudge(loop))));
  world.hub.relink(SLOW);
  await Promise.all(loops.map((loop) => loop.train(2, () => nudge(loop))));
  const results = await Promise.all(loops.map((loop) => loop.finish()));
  expect(results.map(({ isComplete }) => isComplete)).toEqual([true, true]);
});

scenario(
  'what a slow link cannot deliver within a timeout is reported, with progress',
  SLOW,
  {},
  async (loops, world) => {
    await trainAll(loops, 100, range(0, SIZE), 0.01);
    const startMs = world.clock.nowMs();
    const [result] = await Promise.all(loops.map((loop) => loop.finish(0, 10_000)));
    expect(world.clock.nowMs() - startMs).toBeLessThan(10_000);
    expect(result!.report.unpublished).toBeGreaterThan(0.15);
    const { events } = loops[0]!;
    expect(events).toContainEqual(
      expect.objectContaining({
        code: 'TRAINING_UNPUBLISHED',
        message: expect.stringMatching(/^\d+% .* another .* kB\/s/),
      }),
    );
    expect(events).toContainEqual(expect.objectContaining({ type: 'transfer', content: 'residual' }));
  },
);

scenario('a timeout that leaves a few percent unpublished is reported too', SLOW, {}, async (loops) => {
  await trainAll(loops, 100, range(0, SIZE), 0.01);
  const [result] = await Promise.all(loops.map((loop) => loop.finish(0, 30_000)));
  expect(result!.report.unpublished).toBeLessThan(0.15);
  expect(loops[0]!.warnings).toContain('TRAINING_UNPUBLISHED');
});

// A receiver that is busy during the first rounds leaves the same estimate as this link.
const STALLED = { latencyMs: 1, bytesPerSecond: 1_000 };
scenario(
  'a short run is kept if the link estimate is far too low',
  STALLED,
  { size: 2 ** 20 },
  async (loops, world) => {
    await Promise.all(loops.map((loop) => loop.train(240, () => nudge(loop))));
    await world.pass(40_000);
    world.hub.relink(FAST);
    const results = await Promise.all(loops.map((loop) => loop.finish(0, 4_000)));
    for (const { report } of results) expect(report.unpublished).toBeLessThan(0.02);
  },
);

const HOME = { latencyMs: 10, bytesPerSecond: 125_000 };
scenario('the delivery leaves enough of a timeout to finish together', HOME, { size: 2 ** 20 }, async (loops) => {
  await Promise.all(loops.map((loop) => loop.train(30, () => nudge(loop))));
  const results = await Promise.all(loops.map((loop) => loop.finish(0, 2_500)));
  expect(results.map(({ isComplete }) => isComplete)).toEqual([true, true]);
  const hint = expect.stringMatching(/longer timeout/);
  expect(loops[0]!.events).toContainEqual(expect.objectContaining({ message: hint }));
});

test('a joiner and its donor report the download, and the donor says what it is waiting for', () => {
  const world = new LoopWorld({ latencyMs: 10, bytesPerSecond: 100_000 });
  return world.run(async () => {
    const init = { ...STREAMED, size: 2 ** 20 + 2 ** 19 };
    const donor = await world.join('p0', { ...init, peers: 1, shard: 0 });
    const joining = world.join('p1', { ...init, peers: 2, shard: 1, initial: 1, join: 'p0' });
    await world.pass(2_000);
    await Promise.all([donor.finish(), joining.then((joiner) => joiner.finish())]);
    const [uploads, downloads] = world.loops.map(({ events }) =>
      events.flatMap((event) => (event.type === 'transfer' && event.content === 'start' ? event : [])),
    );
    expect(uploads![0]).toMatchObject({ direction: 'upload', member: 'p1', shard: 1 });
    const [, second] = downloads!;
    expect(second).toMatchObject({ direction: 'download', shard: 0, totalBytes: 4 * init.size });
    expect(second!.secondsLeft / ((downloads!.at(-1)!.atMs - second!.atMs) / 1000)).toBeCloseTo(1, 1);
    const warnings = donor.events.flatMap((event) => (event.type === 'warning' ? event.message : []));
    expect(warnings).toContainEqual(expect.stringMatching(/shard 1 .* is still joining and downloading/));
  });
});

test('closing passes use the whole budget', () => {
  const [world, budget] = [new LoopWorld({ latencyMs: 1 }), 10e6];
  return world.run(async () => {
    const loops = await world.joinAll(2, () => ({ ...STREAMED, size: 2 ** 22, budget }));
    await Promise.all(loops.map((loop) => loop.train(4, () => nudge(loop))));
    const startMs = world.clock.nowMs();
    const [first] = await Promise.all(loops.map((loop) => loop.finish()));
    expect(first!.report.bytesSent / ((world.clock.nowMs() - startMs) / 1000)).toBeGreaterThan(budget / 2);
  });
});
