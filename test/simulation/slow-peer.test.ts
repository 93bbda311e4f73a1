/** @module-tag slow */
import { expect, onTestFinished, test } from 'vitest';
import { seededRandom } from '../../src/support/random.ts';
import { chooseBackend } from '../../trainer/compute/backends.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { testManifest } from '../support/manifest.ts';
import { runVirtualSwarm } from '../support/trainer-swarm.ts';

// The peers memorize so few samples. Their shards then conflict, which raises the weight of the slow one.
const dataset = digitsDataset({ seed: 5, train: 600, test: 200 });
const samples = evaluationSamples(dataset, 100, seededRandom(5));

test('a slow peer whose amplified updates are rejected trains to the end', async () => {
  const manifest = testManifest({
    // Shards of given sizes stay with their peers, however slow those are.
    data: { sizes: [1, 1] },
    target: { value: 1 },
    evaluation: { everySamples: 20_000 },
    limits: { samples: 50_000, seconds: 1000 },
  });
  await chooseBackend('wasm');
  const compute = await createCompute({ topology: manifest.model.topology, backend: 'wasm' });
  onTestFinished(() => compute.dispose());
  const random = seededRandom(1);
  const warnings = new Set<string>();
  const { survivors } = await runVirtualSwarm(
    { compute, dataset, samples },
    {
      manifest,
      link: { latencyMs: 40 * (0.5 + random.uniform()), jitterMs: 40 * random.uniform() },
      model: { stepMs: 1.5, evaluationMs: 2 },
      faults: [{ kind: 'slow', peer: 0, atMs: 0, slowness: 8 }],
      onEvent: (event) => event.type === 'warning' && warnings.add(event.code),
    },
  );
  expect(warnings).toContain('UPDATE_DISCARDED');
  expect(warnings).not.toContain('TRAINING_DIVERGED');
  expect(survivors).toHaveLength(2);
});
