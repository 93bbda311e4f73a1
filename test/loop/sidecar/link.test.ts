/** @module-tag slow */
import { expect, test } from 'vitest';
import { addScaled } from '../../../src/kernels/elementwise.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import type { SimulatedLoop } from '../../support/simulated-loops.ts';

/** Each model is just large enough for its dense updates to fill the link. */
const LINKS = [
  { mbits: 1, size: 2 ** 14, stepMs: 100, latencyMs: 20, jitterMs: 20 },
  { mbits: 1000, size: 2 ** 20, stepMs: 8, latencyMs: 0.5, jitterMs: 1 },
];

/** The first loop sends, and the second only receives. */
function expectRecovery({ mbits, size, stepMs, ...path }: (typeof LINKS)[number]) {
  const bytesPerSecond = 125_000 * mbits;
  const world = new LoopWorld({ bytesPerSecond, ...path });
  const random = seededRandom(1);
  const noise = Float32Array.from({ length: size }, () => 1e-3 * random.normal());
  return world.run(async () => {
    const [loop] = await world.joinAll(2, () => ({ size, stepMs, initial: 0, streaming: 'never', maxSteps: 1e6 }));
    const { weights, sidecar } = loop!;
    const move = () => addScaled(weights, noise, 1);
    const train = (seconds: number, update: () => void) => loop!.train((1000 * seconds) / stepMs, update);
    const secondsToRecover = async () => {
      for (let seconds = 1; ; seconds++) {
        await train(1, move);
        const { rate, steps } = sidecar.activity.estimate!.plan;
        if (seconds > 10 || (1000 * rate * size) / 8 / (steps * stepMs) >= 0.7 * bytesPerSecond) return seconds;
      }
    };
    await train(10, () => {});
    expect(await secondsToRecover()).toBeLessThanOrEqual(10);
    world.hub.block(['p1'], ['p0']);
    await train(10, move);
    world.hub.block([], []);
    expect(await secondsToRecover()).toBeLessThanOrEqual(10);
  });
}

test.each(LINKS)(
  'the planned rate returns to 70% of the link after a quiet phase and a paused receiver, at $mbits Mbit/s',
  expectRecovery,
);

const LARGE = { size: 2 ** 18, initial: 0, stepMs: 100, streaming: 'always' } as const;
const nudge = ({ weights }: SimulatedLoop) => {
  const random = seededRandom(2);
  return () => void (weights[random.below(20)]! += 1e-3);
};

test('neither tiny updates nor a paused receiver make a fast link count as too slow', () => {
  const world = new LoopWorld({ latencyMs: 1, jitterMs: 30 });
  return world.run(async () => {
    const loops = await world.joinAll(2, () => LARGE);
    world.clock.after(35_000, () => world.hub.block(['p1'], ['p0']));
    world.clock.after(62_000, () => world.hub.block([], []));
    await Promise.all(loops.map((loop) => loop.train(1_250, nudge(loop))));
    expect(loops.flatMap(({ warnings }) => warnings)).not.toContain('LINK_TOO_SLOW');
  });
});

test('the planned rate returns while the only receiver is still paused', () => {
  const world = new LoopWorld({ latencyMs: 1, bytesPerSecond: 100_000 });
  return world.run(async () => {
    const loops = await world.joinAll(2, () => LARGE);
    const rate = () => loops[0]!.sidecar.activity.estimate!.plan.rate;
    await Promise.all(loops.map((loop) => loop.train(120)));
    const before = rate();
    world.hub.block(['p1'], ['p0']);
    await loops[0]!.train(120);
    expect(rate()).toBeGreaterThan(0.7 * before);
  });
});

test('a link that is too slow is reported once, without a budget', () => {
  const world = new LoopWorld({ latencyMs: 10, bytesPerSecond: 4_000 });
  return world.run(async () => {
    const loops = await world.joinAll(2, () => ({ ...LARGE, size: 2 ** 20, stepMs: 10 }));
    const random = seededRandom(3);
    const scatter = (weights: Float32Array) => {
      for (let count = 0; count < 1_000; count++) weights[random.below(weights.length)]! += 1e-3;
    };
    await Promise.all(loops.map((loop) => loop.train(10_000, () => scatter(loop.weights))));
    expect(loops[0]!.warnings.filter((code) => code === 'LINK_TOO_SLOW')).toHaveLength(1);
  });
});

test('a short pause of the receiver does not lower the rate of a mostly frozen model', () => {
  const world = new LoopWorld({ latencyMs: 1, bytesPerSecond: 50_000 });
  return world.run(async () => {
    const [loop] = await world.joinAll(2, () => ({ ...LARGE, size: 12_000, headSize: 200, stepMs: 500 }));
    const train = (steps: number) => loop!.train(steps, () => loop!.weights.fill(1e-3 * loop!.steps, -200));
    const { sidecar } = loop!;
    await train(8);
    const before = sidecar.activity.estimate!.bits;
    world.hub.block(['p1'], ['p0']);
    await train(8);
    world.hub.block([], []);
    await train(20);
    expect(sidecar.activity.estimate!.bits).toBeGreaterThan(0.7 * before);
  });
});

test('a budget that is too low only for non-IID shards is reported once they have conflicted for 80 steps', () => {
  const init = { ...LARGE, size: 2 ** 17, stepMs: 250, budget: 2_500 };
  const world = new LoopWorld();
  const random = seededRandom(4);
  const target = Float32Array.from({ length: 2_000 }, () => random.normal());
  return world.run(async () => {
    const loops = await world.joinAll(2, () => init);
    const pull = ({ weights }: SimulatedLoop, sign: number) => {
      for (let at = 0; at < target.length; at++) weights[at]! += 0.01 * (sign * target[at]! - weights[at]!);
    };
    const train = (steps: number) =>
      Promise.all(loops.map((loop, shard) => loop.train(steps, () => pull(loop, 2 * shard - 1))));
    await train(80);
    expect(loops[0]!.warnings).not.toContain('LINK_TOO_SLOW');
    await train(120);
    expect(loops[0]!.warnings).toContain('LINK_TOO_SLOW');
  });
});
