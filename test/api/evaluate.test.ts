import { expect, test } from 'vitest';
import { type SimulatedJoin, simulateLoop } from '../../api/swarm.ts';

test('unequal machines pool their scores, survive an error, and end with the best model', async () => {
  const loop = async (join: SimulatedJoin, shard: number) => {
    const weights = new Float32Array(8);
    const swarm = await join({ tensors: { weights }, maxSteps: 100, keepBest: 'accuracy' });
    const history: { seen: number; accuracy: number; shards: readonly number[] }[] = [];
    const failing = swarm.evaluate(() => (shard === 0 ? Promise.reject(new Error('no file')) : { loss: Number.NaN }));
    if (shard === 0) await expect(failing).rejects.toThrow('no file');
    else expect(await failing).toEqual({ scores: { loss: Number.NaN }, shards: [], weight: 0 });
    while (!swarm.done) {
      weights.set(weights.map((each) => each + 0.01));
      await swarm.step();
      if (swarm.progress < 20 * (history.length + 1)) continue;
      let seen = 0;
      const score = () => {
        seen = weights[0]!;
        return { accuracy: shard - (seen - 0.5) ** 2 };
      };
      const {
        scores: { accuracy },
        shards,
      } = await swarm.evaluate(score, { weight: 1 + 2 * shard });
      expect(accuracy).toBeCloseTo(0.75 - (seen - 0.5) ** 2, 12);
      history.push({ seen, accuracy: accuracy!, shards });
    }
    return { ...(await swarm.finish()), history, final: weights[0] };
  };
  const [fast, slow] = await simulateLoop(loop, { peers: 2, speeds: [3, 1] });
  const best = fast!.history.toSorted((a, b) => b.accuracy - a.accuracy)[0]!;
  expect(fast!.history).toEqual(slow!.history);
  expect(fast!.steps).toBeGreaterThan(2 * slow!.steps);
  expect(best).not.toBe(fast!.history.at(-1));
  expect([fast!.final, slow!.final]).toEqual([best.seen, best.seen]);
});
