import { expect, test } from 'vitest';
import { type SwarmDefinition, simulate } from '../../api/swarm.ts';

/** Its 20 steps take 100 minutes. */
async function samplesOf(limits: SwarmDefinition['limits']): Promise<number> {
  const createLearner = () => ({ train: () => 1, evaluate: () => ({ loss: 1 }) });
  const definition = { tensors: { w: new Float32Array(8) }, createLearner, peers: 1, batchSize: 1, limits };
  const [result] = await simulate(definition, { stepMs: 300_000 });
  return result!.report.samples;
}

test('a run has no time limit unless one is set', async () => {
  expect(await samplesOf({ samples: 20 })).toBe(20);
  expect(await samplesOf({ samples: 20, seconds: 600 })).toBeLessThan(5);
});
