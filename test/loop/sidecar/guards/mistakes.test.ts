import { expect, test } from 'vitest';
import type { SplitData } from '../../../../loop/sidecar/guards/data-check.ts';
import { LoopWorld } from '../../../support/loop-world.ts';
import type { SimulatedLoop } from '../../../support/simulated-loops.ts';

function scenario(name: string, body: (world: LoopWorld) => Promise<void>): void {
  test.each(['never', 'always'] as const)(`${name} (streaming: %s)`, (streaming) => {
    const world = new LoopWorld(undefined, { streaming });
    return world.run(() => body(world));
  });
}

/** Leaves after an error, as a client does. */
function outcomeOf(loop: SimulatedLoop, action: Promise<unknown>): Promise<string> {
  return action.then(
    () => 'done',
    (error) => loop.sidecar.leave('of an error').then(() => error.message),
  );
}

const labels = (first: number): SplitData => ({
  framework: 'torch',
  samples: 100,
  names: ['the labels'],
  fields: [[first, 0]],
});

for (const [option, other] of [
  ['max_steps', { maxSteps: 20 }],
  ['max_steps', {}],
  ['broadcast_buffers', { maxSteps: 100, broadcastsBuffers: false }],
] as const) {
  scenario(`a late peer with ${JSON.stringify(other)} is refused, and the run goes on`, async (world) => {
    const [loop] = await world.joinAll(1, () => ({ maxSteps: 100 }));
    await loop!.train(30);
    await expect(world.join('p1', { peers: 2, shard: 1, join: 'p0', ...other })).rejects.toThrow(`${option}: `);
    await loop!.train(5);
    expect(loop!.sidecar.status.isDone).toBe(false);
  });
}

scenario('peers that start with different max_steps are both refused', async (world) => {
  const join = (maxSteps: number, shard: number) => world.join(`p${shard}`, { peers: 2, shard, join: 'p0', maxSteps });
  const outcomes = await Promise.allSettled([20, 1000].map(join));
  expect(outcomes).toMatchObject(Array(2).fill({ reason: { code: 'CONFIG_INVALID' } }));
});

scenario('a late peer with other labels fails alone', async (world) => {
  const [loop] = await world.joinAll(1);
  loop!.sidecar.status.mistakes.setData(labels(0));
  await loop!.train(5);
  const late = await world.join('p1', { peers: 2, shard: 1, join: 'p0' });
  expect(() => late.sidecar.status.mistakes.setData(labels(500))).toThrow('the difference is in the labels');
  await loop!.train(5);
  await late.sidecar.leave('of an error');
  expect((await loop!.finish(5)).isComplete).toBe(true);
});

scenario('data is not compared between frameworks', async (world) => {
  const [first, second] = await world.joinAll(2);
  first!.sidecar.status.mistakes.setData(labels(0));
  await world.pass(5_000);
  expect(() => second!.sidecar.status.mistakes.setData({ ...labels(500), framework: 'jax' })).not.toThrow();
});

scenario('a peer that waits in finish fails too if the data of a slower one differs', async (world) => {
  const [fast, slow] = await world.joinAll(2);
  fast!.sidecar.status.mistakes.setData(labels(0));
  const finishing = outcomeOf(fast!, fast!.finish(3));
  await world.pass(5_000);
  expect(() => slow!.sidecar.status.mistakes.setData(labels(500))).toThrow('splits other data');
  await slow!.sidecar.leave('of an error');
  expect(await finishing).toContain('splits other data');
});

for (const [steps, outcome] of [
  [0, 'done'],
  [3, 'done'],
  [40, 'not a copy'],
] as const) {
  scenario(`${steps} steps that change nothing end with "${outcome}"`, async (world) => {
    const loops = await world.joinAll(2);
    await Promise.all(loops.map((loop) => loop.train(steps, () => {})));
    for (const each of await Promise.all(loops.map((loop) => outcomeOf(loop, loop.finish()))))
      expect(each).toContain(outcome);
  });
}

scenario('a loop may take empty steps to follow a peer that trains', async (world) => {
  const [follower, trainer] = await world.joinAll(2);
  await Promise.all([follower!.train(40, () => {}), trainer!.train(40)]);
  await Promise.all([follower!.finish(), trainer!.finish()]);
  expect(follower!.error).toBeLessThan(0.1);
});

scenario('peers that have trained without steps fail', async (world) => {
  const loops = await world.joinAll(2);
  for (const [shard, { weights }] of loops.entries()) weights.set(weights.map((_, k) => Math.sin(k + shard)));
  for (const each of await Promise.all(loops.map((loop) => outcomeOf(loop, loop.finish()))))
    expect(each).toContain('call swarm.step()');
});
