import { afterAll, expect, test } from 'vitest';
import type { Layout } from '../../src/config/variable-layout.ts';
import { optimizers } from '../../trainer/optimizers/optimizers.ts';
import { ToyOptimizer } from '../support/toy-optimizer.ts';
import { expectOneModel, runAudited } from './law.ts';
import { digits, fourPeers, prepared, samplesOf } from './small-swarm.ts';

const made: ToyOptimizer[] = [];
const create = (layout: Layout) => made[made.push(new ToyOptimizer(layout)) - 1]!;

test('a toy optimizer is one file and one line', async () => {
  optimizers.set('toy', { create, defaults: { learningRate: 0.02 } });
  afterAll(() => optimizers.delete('toy'));

  const rounds = 100;
  const { manifest, compute } = await prepared({
    ...fourPeers,
    name: 'toy',
    training: { batchSize: fourPeers.training.batchSize, optimizer: 'toy' },
    limits: { samples: samplesOf(rounds) },
  });
  afterAll(() => compute.dispose());
  expect(manifest.training.optimizer).toBe('toy');
  const surroundings = { link: { latencyMs: 5 }, model: { stepMs: 40, evaluationMs: 5 }, checkpointSeconds: 1 };
  const outcome = await runAudited(
    { compute, ...digits({ train: 1_000, test: 500 }, 200) },
    {
      manifest,
      ...surroundings,
      faults: [
        { kind: 'crash', peer: 3, atMs: 3_700 },
        { kind: 'start', peer: 3, atMs: 4_000 },
      ],
    },
  );
  expectOneModel(outcome, 4);
  const accuracies = outcome.events.flatMap((event) => (event.type === 'evaluation' ? [event.accuracy] : []));
  expect(accuracies.at(-1)).toBeGreaterThan(0.4);
  // The fifth step resumes from a checkpoint of the fourth, including its step count.
  expect(made).toHaveLength(5);
  const [restored] = outcome.events.filter(({ type }) => type === 'restored') as { rounds: number }[];
  expect(restored!.rounds).toBeGreaterThan(20);
  expect(made[4]!.steps).toBeGreaterThan(2 * restored!.rounds);
});
