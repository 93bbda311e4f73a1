import { expect, test } from 'vitest';
import { HUNG_AFTER_MS } from '../../../peer/engine/hang-watch.ts';
import { packTuple } from '../../../protocols/flat-tuple.ts';
import { statusTopic } from '../../../protocols/status/constants.ts';
import { manifestDigest } from '../../../src/config/run-identity.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import type { SimulatedLoop } from '../../support/simulated-loops.ts';

const SLOW_LINK = { latencyMs: 10, bytesPerSecond: 5_000 };
/** The log is so small that a joiner needs a snapshot. */
const MODEL = { size: 30_000, logBytes: 30_000 };

/** Trains a peer alone, and lets another begin to join it. */
async function beginJoining(world: LoopWorld, initial: number) {
  const first = await world.join('p0', { peers: 1, shard: 0 });
  const random = seededRandom(1);
  await first.train(40, () => first.weights.set(first.weights.map((each) => each + 0.01 * random.uniform())));
  const joining = world.join('p1', { peers: 2, shard: 1, join: 'p0', initial });
  await world.pass(5_000);
  return { first, joining };
}

test.each([
  ['initial weights', 1],
  ['updates', 0],
])('a joiner fails if its only neighbor is lost before the %s have arrived', (_, initial) => {
  const world = new LoopWorld(SLOW_LINK, MODEL);
  return world.run(async () => {
    const { first, joining } = await beginJoining(world, initial);
    await first.crash();
    await expect(joining).rejects.toThrow('lost before its weights arrived');
  });
});

test('a joiner waits for a neighbor that is cut off for a while', () => {
  const world = new LoopWorld(SLOW_LINK, MODEL);
  return world.run(async () => {
    const { joining } = await beginJoining(world, 0);
    world.hub.partition('p0');
    await world.pass(60_000);
    world.hub.partition();
    const { steps, weights } = await joining;
    expect(steps).toBeGreaterThan(30);
    expect(weights[0]).toBeGreaterThan(0.1);
  });
});

test('a peer whose partners have finished and exited unseen is not complete', () => {
  const world = new LoopWorld();
  return world.run(async () => {
    const [first, ...others] = await world.joinAll(3);
    await Promise.all(world.loops.map((loop) => loop.train(10)));
    world.hub.partition('p0');
    await Promise.all(others.map((loop) => loop.finish(10)));
    world.hub.partition();
    expect(await first!.finish(10)).toMatchObject({ isComplete: false, isMain: false, report: { cutOff: true } });
    expect(first!.warnings).toContain('INCOMPLETE');
  });
});

test('finish gives up on a loop that hangs, but not on one that pauses for minutes', () => {
  const world = new LoopWorld();
  return world.run(async () => {
    const [first, pausing, hung] = (await world.joinAll(3)) as [SimulatedLoop, SimulatedLoop, SimulatedLoop];
    await Promise.all(world.loops.map((loop) => loop.train(24)));
    const finishAfterPause = () => world.pass(HUNG_AFTER_MS / 3).then(() => pausing.finish(10));
    const results = await Promise.all([first.finish(), finishAfterPause()]);
    const outcome = { model: 'shared', cutOff: false, fingerprint: results[0].report.fingerprint };
    expect(results).toMatchObject(Array(2).fill({ isComplete: false, report: outcome }));
    const problems = first.events.flatMap((event) =>
      event.type === 'warning' && event.code === 'INCOMPLETE' ? event : [],
    );
    expect(problems).toMatchObject([{ message: expect.stringMatching(/shard 2 .* has taken no step/) }]);
    expect((await hung.finish(10)).report.cutOff).toBe(true);
  });
});

test('a peer whose updates have arrived leaves as soon as finish times out', () => {
  const world = new LoopWorld();
  return world.run(async () => {
    const [first] = await world.joinAll(2);
    await Promise.all(world.loops.map((loop) => loop.train(10)));
    const startMs = world.clock.nowMs();
    expect((await first!.finish(0, 2_000)).report.model).toBe('own');
    expect(world.clock.nowMs() - startMs).toBeLessThan(2_100);
  });
});

test.each([
  ['never', undefined],
  ['never', 2_500],
  ['always', undefined],
] as const)('masked weights keep their values with streaming %s and a budget of %s', (streaming, budget) => {
  const world = new LoopWorld(undefined, {
    size: 4096,
    shapes: [[64, 64]],
    initial: 0.25,
    streaming,
    ...(budget && { budget }),
  });
  const isMasked = (index: number) => index % 5 < 3;
  return world.run(async () => {
    const loops = await world.joinAll(2);
    const random = seededRandom(1);
    const step = (weight: number, index: number) =>
      isMasked(index) ? weight : weight + 0.01 * (random.uniform() - 0.3);
    await Promise.all(loops.map((loop) => loop.train(60, () => loop.weights.set(loop.weights.map(step)))));
    await Promise.all(loops.map((loop) => loop.finish()));
    expect(loops[0]!.weights.findIndex((weight, index) => (weight === 0.25) !== isMasked(index))).toBe(-1);
  });
});

test.each([3, 5, 7])(
  'a run of %i steps keeps them all if one peer trains on the last updates of the other',
  (steps) => {
    const world = new LoopWorld(undefined, { size: 40_000, initial: 0, overlapsSync: true });
    const trained = Array.from({ length: 975 }, (_, index) => 41 * index);
    const run = async (loop: SimulatedLoop) => {
      await loop.train(steps, () => {
        for (const at of trained) loop.weights[at]! += 0.15 * (0.01 - loop.weights[at]!);
      });
      await loop.finish();
    };
    return world.run(async () => {
      const loops = await world.joinAll(2, (shard) => ({ stepMs: 500 * (1 + shard) }));
      await Promise.all(loops.map(run));
      const progress = trained.reduce((sum, at) => sum + loops[0]!.weights[at]!, 0) / trained.length / 0.01;
      expect(progress).toBeGreaterThanOrEqual(1 - 0.85 ** steps);
      expect(progress).toBeLessThan(1);
    });
  },
);

test('the status of a peer that has not passed the handshake is not reported as invalid', () => {
  const world = new LoopWorld();
  return world.run(async () => {
    const [loop] = await world.joinAll(1);
    const [other, topic] = [world.hub.network('other'), statusTopic(manifestDigest(loop!.config.manifest))];
    other.subscribe(topic, () => {});
    await other.start();
    await other.dial(['/simulated/p0']);
    await world.pass(1_000);
    other.publish(topic, packTuple([0, 'the status of another version']));
    expect((await loop!.finish(4)).report.invalidMessages).toBe(0);
    await other.stop();
  });
});
