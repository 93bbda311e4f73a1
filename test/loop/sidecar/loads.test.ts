import { describe, expect, test } from 'vitest';
import { addScaled } from '../../../src/kernels/elementwise.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import type { SimulatedLoop } from '../../support/simulated-loops.ts';

const noise = (size: number, seed: string) => {
  const random = seededRandom(seed);
  return Float32Array.from({ length: size }, () => 0.1 * random.normal());
};
const distance = (one: Float32Array, other: Float32Array) =>
  Math.sqrt(one.reduce((sum, value, i) => sum + (value - other[i]!) ** 2, 0) / one.length);
const idle = () => {};
/** Each step of a walk is a random window of this. */
const steps = noise(2 ** 17, 'steps');

/** Takes a random walk, most of which is still unpublished or in flight when it ends. */
function wander({ weights, name }: SimulatedLoop): () => void {
  const random = seededRandom(name);
  return () => {
    const from = random.below(steps.length - weights.length);
    addScaled(weights, steps.subarray(from, from + weights.length), 0.3);
  };
}

describe.each([64, 2 ** 16])('with %i weights', (size) => {
  const checkpoint = noise(size, 'checkpoint');

  function scenario(name: string, body: (loops: SimulatedLoop[]) => Promise<unknown>): void {
    test(name, () => {
      const world = new LoopWorld({ latencyMs: 100 });
      return world.run(async () => {
        const loops = await world.joinAll(3, (shard) => ({ size, initial: 0, stepMs: 100 + 20 * shard }));
        await body(loops);
      });
    });
  }

  scenario('weights that all peers load at the same step stay as loaded', async (loops) => {
    await Promise.all(
      loops.map(async (loop) => {
        await loop.train(40, wander(loop));
        loop.load(checkpoint);
        await loop.train(30, idle);
        expect(distance(loop.weights, checkpoint)).toBeLessThan(0.005);
        await loop.finish();
        expect(distance(loop.weights, checkpoint)).toBeLessThan(0.005);
      }),
    );
  });

  scenario('different weights are averaged, even if the loops finish at once', async (loops) => {
    await Promise.all(
      loops.map(async (loop, shard) => {
        await loop.train(40, wander(loop));
        loop.load(checkpoint.map((value) => shard * value));
        expect((await loop.finish()).isComplete).toBe(true);
        expect(distance(loop.weights, checkpoint)).toBeLessThan(0.005);
      }),
    );
  });

  scenario('a load on one peer counts for a third, and holds up nobody', async (loops) => {
    await Promise.all(
      loops.map(async (loop, shard) => {
        await loop.train(10, idle);
        if (shard === 1) loop.load(checkpoint.map((value) => 3 * value));
        await loop.train(120, idle);
        expect(loop.sidecar.status.loadPhase).toBeUndefined();
        await loop.finish();
        expect(distance(loop.weights, checkpoint)).toBeLessThan(0.01);
      }),
    );
  });

  scenario('a peer that crashes before its load does not hold up the others', async ([first, second, third]) => {
    await Promise.all([first!, second!, third!].map((loop) => loop.train(20, wander(loop))));
    await third!.crash();
    for (const loop of [first!, second!]) loop.load(checkpoint);
    await Promise.all([first!, second!].map((loop) => loop.train(600, idle).then(() => loop.finish())));
    expect(first!.weights).toEqual(second!.weights);
  });
});
