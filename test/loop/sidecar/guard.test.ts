import { describe, expect, test, vi } from 'vitest';
import { ReplicatedSum } from '../../../src/sum/replicated-sum.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { failureOf } from '../../support/failures.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import { SimulatedLoop } from '../../support/simulated-loops.ts';

function scenario(name: string, body: (world: LoopWorld) => Promise<void>): void {
  test(name, () => {
    const world = new LoopWorld();
    return world.run(() => body(world));
  });
}

const trainAll = (loops: readonly SimulatedLoop[], steps: number) =>
  Promise.all(loops.map((loop) => loop.train(steps)));
const messagesOf = ({ events }: SimulatedLoop, code: string) =>
  events.flatMap((event) => (event.type === 'warning' && event.code === code ? [event.message] : []));

/** Returns a step that moves a fraction of the way to the target, with noise. */
function noisyStep({ weights, name }: SimulatedLoop, rate: number, shift = 0): () => void {
  const random = seededRandom(name);
  return () =>
    weights.set(
      weights.map((value, i) => value + rate * (SimulatedLoop.targetAt(i) + shift - value + 0.1 * random.normal())),
    );
}

function randomStep({ weights }: SimulatedLoop): () => void {
  const random = seededRandom('walk');
  return () => weights.set(weights.map((value) => value + 0.3 * random.normal()));
}

describe.each([true, false])('a bad step of a loop that measures its steps: %s', (measuresSteps) => {
  const spike =
    ({ weights }: SimulatedLoop) =>
    () =>
      weights.set(weights.map((value, i) => value + 1e3 * Math.sin(i)));

  scenario('is discarded, and the warning names the shard', async (world) => {
    const loops = await world.joinAll(3, () => ({ measuresSteps }));
    await trainAll(loops, 40);
    await Promise.all([loops[2]!.train(1, spike(loops[2]!)), trainAll(loops.slice(0, 2), 1)]);
    await trainAll(loops, 3);
    for (const loop of loops) expect(loop.error).toBeLessThan(0.01);
    expect(messagesOf(loops[2]!, 'UPDATE_DISCARDED')).toEqual([expect.stringMatching(/^shard 2 discarded/)]);
  });

  scenario('that keeps happening stops that peer alone, with a checkpoint', async (world) => {
    const place = { peers: 2, shard: 1, join: 'p0', state: 'state' };
    const [healthy, failing] = await world.joinAll(2, (shard) => ({ measuresSteps, ...(shard === 1 && place) }));
    await trainAll([healthy!, failing!], 16);
    const explode = () => failing!.weights.fill(1e9);
    const { message } = await failureOf(failing!.train(100, explode), 'TRAINING_DIVERGED');
    expect(message).toMatch(/^shard 1: a step was/);
    await failing!.sidecar.leave('the test says so');
    await failing!.sidecar.stop();
    await healthy!.finish(20);
    expect(healthy!.error).toBeLessThan(0.01);
    const resumed = await world.join('alone', { ...place, peers: 1, join: [] });
    expect([resumed.steps > 16, resumed.error < 0.05]).toEqual([true, true]);
  });
});

scenario('a bad step is discarded even if only a few entries of the model train', async (world) => {
  const loops = await world.joinAll(2, () => ({ size: 2 ** 14, initial: 0, measuresSteps: false }));
  const pull = ({ weights }: SimulatedLoop, rate: number) => {
    for (let i = 1; i < 9; i++) weights[i]! += rate * (1 - weights[i]!);
  };
  await Promise.all(loops.map((loop) => loop.train(10, () => pull(loop, 0.05))));
  await loops[1]!.train(1, () => pull(loops[1]!, 100));
  await Promise.all(loops.map((loop) => loop.train(10, () => pull(loop, 0.05)).then(() => loop.finish())));
  expect(Math.abs(loops[0]!.weights[1]! - 1)).toBeLessThan(0.5);
});

// The first sync covers only frozen weights, so after one step the guard has no baseline.
for (const goodSteps of [1, 3]) {
  scenario(
    `a bad step after ${goodSteps} good ones in the first pass over a frozen model is discarded`,
    async (world) => {
      const init = { size: 2 ** 12, headSize: 64, initial: 0, measuresSteps: false, streaming: 'always' } as const;
      const loops = await world.joinAll(2, () => init);
      const pull = ({ weights }: SimulatedLoop, rate: number) =>
        weights.set(
          weights.subarray(-64).map((value) => value + rate * (1 - value)),
          weights.length - 64,
        );
      await Promise.all(loops.map((loop) => loop.train(goodSteps, () => pull(loop, 0.02))));
      await loops[0]!.train(1, () => pull(loops[0]!, 100));
      await Promise.all(loops.map((loop) => loop.train(20, () => pull(loop, 0.02)).then(() => loop.finish())));
      expect(Math.abs(loops[1]!.weights.at(-1)! - 1)).toBeLessThan(1);
    },
  );
}

scenario('a loop that begins to measure its steps loses none of them', async (world) => {
  const loops = await world.joinAll(2, () => ({ initial: 0, measuresSteps: false }));
  const trainSlowly = () => Promise.all(loops.map((loop) => loop.train(3, noisyStep(loop, 0.01))));
  await trainSlowly();
  for (const loop of loops) loop.measuresSteps = true;
  await trainSlowly();
  expect(loops.flatMap(({ warnings }) => warnings)).not.toContain('UPDATE_DISCARDED');
});

scenario('steps that become far larger for good are soon accepted', async (world) => {
  const loops = await world.joinAll(2);
  await Promise.all(loops.map((loop) => loop.train(8, noisyStep(loop, 1e-6))));
  await trainAll(loops, 40);
  await Promise.all(loops.map((loop) => loop.finish()));
  expect(loops[0]!.error).toBeLessThan(0.01);
});

scenario('a late joiner with a far higher learning rate is named, and its steps are scaled down', async (world) => {
  const first = await world.join('p0', { peers: 1, shard: 0 });
  await first.train(40);
  const step = noisyStep(first, 0.01);
  await first.train(20, step);
  const late = await world.join('p1', { peers: 2, shard: 1, join: 'p0' });
  await Promise.all([first.train(20, step), late.train(20, noisyStep(late, 1))]);
  await Promise.all([first.finish(), late.finish()]);
  expect(first.error).toBeLessThan(0.01);
  for (const loop of [first, late]) {
    expect(messagesOf(loop, 'STEP_SIZE_DIFFERS')).toEqual([
      expect.stringMatching(/^shard 1 .*takes steps about \d+ times/),
    ]);
  }
});

for (const peers of [2, 3]) {
  scenario(`one of ${peers} peers that start together has its far larger steps scaled down`, async (world) => {
    const loops = await world.joinAll(peers, () => ({ initial: 0.5 }));
    const stepOf = (loop: SimulatedLoop) => (loop === loops.at(-1) ? randomStep(loop) : noisyStep(loop, 0.002));
    await Promise.all(loops.map((loop) => loop.train(20, stepOf(loop))));
    const before = loops[0]!.weights.slice();
    await Promise.all(loops.map((loop) => loop.train(20, stepOf(loop))));
    expect(Math.max(...before.map((value, i) => Math.abs(value - loops[0]!.weights[i]!)))).toBeLessThan(0.15);
    expect(
      loops.map((loop) => messagesOf(loop, 'STEP_SIZE_DIFFERS').some((text) => text.includes('scaled down'))),
    ).toEqual(loops.map((loop) => loop === loops.at(-1)));
  });
}

for (const warmUp of [5, 20]) {
  scenario(`a peer is not scaled down for ending a warm-up of ${warmUp} steps before a slower one`, async (world) => {
    const loops = await world.joinAll(2, (shard) => ({ initial: 0.5, stepMs: shard === 0 ? 4 : 16 }));
    const train = async (loop: SimulatedLoop) => {
      await loop.train(warmUp, noisyStep(loop, 1e-6));
      await loop.train(60, noisyStep(loop, 0.01));
    };
    await Promise.all(loops.map(train));
    expect(loops.flatMap((loop) => messagesOf(loop, 'STEP_SIZE_DIFFERS'))).not.toContainEqual(
      expect.stringContaining('scaled down'),
    );
  });
}

scenario('one peer with far smaller steps does not slow down the majority', async (world) => {
  const loops = await world.joinAll(3, () => ({ initial: 0.5 }));
  await Promise.all(loops.map((loop, shard) => loop.train(60, noisyStep(loop, shard === 0 ? 1e-4 : 0.1))));
  expect(loops[1]!.error).toBeLessThan(0.05);
});

describe('weights that move far', () => {
  for (const shift of [152, -20_000]) {
    scenario(`reach ${shift}, also through a checkpoint and a snapshot`, async (world) => {
      const initOf = (shard: number) => ({ state: `state${shard}` });
      const loops = await world.joinAll(3, initOf);
      await Promise.all(loops.map((loop) => loop.train(250, noisyStep(loop, 0.1, shift)).then(() => loop.finish())));
      const resumed = await world.join('p0', { peers: 1, shard: 0, step: 250, ...initOf(0) });
      await resumed.train(1, () => {});
      const late = await world.join('late', { peers: 2, shard: 1, join: 'p0' });
      for (const { weights } of [...loops, resumed, late])
        expect(weights[5]).toBeCloseTo(shift + SimulatedLoop.targetAt(5), 0);
    });
  }

  for (const streaming of ['never', 'always'] as const) {
    scenario(`beyond the limit stop the peer, with a sound checkpoint; streaming: ${streaming}`, async (world) => {
      const place = { peers: 1, shard: 0, state: 'state', streaming };
      const loop = await world.join('p0', place);
      const { message } = await failureOf(loop.train(5, noisyStep(loop, 0.5, 1e7)), 'TRAINING_DIVERGED');
      expect(message).toMatch(/^weight: a weight has moved by more than 1,048,576/);
      await loop.sidecar.leave('the test says so');
      await loop.sidecar.stop();
      expect(loop.events.map(({ type }) => type)).toContain('checkpointed');
      const resumed = await world.join('p0', place);
      await resumed.finish(30);
      expect(resumed.error).toBeLessThan(0.05);
    });
  }
});

scenario('a corrupt shared sum is replaced with a snapshot', async (world) => {
  const apply = vi.spyOn(ReplicatedSum.prototype, 'apply');
  const loops = await world.joinAll(3);
  await trainAll(loops, 10);
  (apply.mock.contexts[0] as ReplicatedSum).values[3]! += 2 ** 20;
  apply.mockRestore();
  const results = await Promise.all(loops.map((loop) => loop.finish(100)));
  expect(loops.flatMap(({ warnings }) => warnings)).toContain('REPLICA_DRIFTED');
  expect(results.map(({ isComplete }) => isComplete)).toEqual([true, true, true]);
  expect(new Set(results.map(({ report }) => report.fingerprint)).size).toBe(1);
});

scenario(
  'a loop that cannot measure its steps loses neither its pruning nor the swarm to fading momentum',
  async (world) => {
    const [healthy, faulty] = await world.joinAll(2, () => ({ measuresSteps: false }));
    await trainAll([healthy!, faulty!], 40);
    const { weights } = faulty!;
    await faulty!.train(1, () => weights.fill(0, 0, 32));
    await trainAll([healthy!, faulty!], 40);
    expect(faulty!.warnings).not.toContain('UPDATE_DISCARDED');
    let momentum = 1e6;
    const fade = () => {
      momentum *= 0.8;
      weights.set(weights.map((value) => value + momentum));
    };
    await Promise.all([faulty!.train(50, fade), healthy!.train(50)]);
    expect(healthy!.error).toBeLessThan(0.01);
  },
);

for (const measuresSteps of [true, false]) {
  scenario(`a step that grows with the learning rate is kept; steps are measured: ${measuresSteps}`, async (world) => {
    const loops = await world.joinAll(2, () => ({ measuresSteps, initial: 0.1 }));
    const trainAt = (rate: number, reported: (shard: number) => number) =>
      Promise.all(
        loops.map((loop, shard) => {
          loop.sidecar.sync.rate.current = reported(shard);
          return loop.train(20, noisyStep(loop, rate));
        }),
      );
    await trainAt(5e-3, () => 5e-3);
    await trainAt(0.5, (shard) => (shard === 0 ? 0.5 : 5e-3));
    expect(loops.map((loop) => loop.warnings.includes('UPDATE_DISCARDED'))).toEqual([false, true]);
  });
}
