import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { runVirtualPeers } from '../../runner/simulator/virtual-swarm.ts';
import { inlineTrainers } from '../../runner/simulator/virtual-trainers.ts';
import { seededRandom } from '../../src/support/random.ts';
import { type Dataset, sampleSize } from '../../trainer/data/dataset.ts';
import { loadDataset } from '../../trainer/data/load.ts';
import { evaluationSamples, samplesAt } from '../../trainer/data/sampling/evaluation-samples.ts';
import { parametersOf } from '../../trainer/formats/mur/container.ts';
import { readContainer } from '../../trainer/formats/mur/read-container.ts';
import { swarmConfigOf } from '../../trainer/learner/swarm-config-of.ts';
import { trainerSetupOf } from '../../trainer/learner/trainer.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import type { ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import { memoryDisk } from '../support/memory-disk.ts';
import { SteppedTrainer } from '../support/stepped-trainer.ts';
import { fourPeers, prepared } from './small-swarm.ts';

const load = ({ data, seed }: Manifest) => loadDataset(data, seed, { disk: memoryDisk({}), cacheFolder: '' });

async function run(definition: Partial<ScenarioDefinition>, watched = (dataset: Dataset) => dataset) {
  const { manifest, compute } = await prepared({
    ...fourPeers,
    name: 'allowed-loss',
    peers: 2,
    data: { kind: 'digits', train: 400, test: 64 },
    target: { value: null },
    limits: { epochs: 2 },
    ...definition,
  });
  const dataset = await load(manifest);
  const resources = { compute, dataset: watched(dataset), samples: evaluationSamples(dataset, 16, seededRandom(1)) };
  const { reports, events } = await runVirtualPeers(
    inlineTrainers(() => trainerSetupOf(resources, manifest)),
    { config: swarmConfigOf(manifest), link: { latencyMs: 1 }, model: { stepMs: 5, evaluationMs: 5 } },
  ).finally(() => compute.dispose());
  const warnings = events.flatMap((event) => (event.type === 'warning' ? event.message : []));
  const { fingerprint, replicaBytes } = reports[0]!;
  return { manifest, dataset, warnings, model: { fingerprint, replicaBytes } };
}

test('a model that has memorized its samples stays within the allowed loss on new ones', async () => {
  const { manifest, compute } = await prepared({
    ...fourPeers,
    name: 'allowed-loss',
    peers: 1,
    data: { kind: 'digits', train: 100, test: 2000 },
    target: { value: null },
    limits: { samples: 100_000 },
    compression: { goal: '0.2 points', distillation: 0 },
  });
  const dataset = await load(manifest);
  const samples = evaluationSamples(dataset, 16, seededRandom(1));
  const trainer = await SteppedTrainer.start(trainerSetupOf({ compute, dataset, samples }, manifest));
  await trainer.train(100);
  const dense = await trainer.evaluate('whole', 0);
  await trainer.evaluate('final', 0);
  const saved = parametersOf(await readContainer('file', Readable.from([await trainer.modelFile()])));
  const { accuracy } = await compute.evaluate(saved, samples.whole);
  compute.dispose();
  expect(accuracy).toBeGreaterThanOrEqual(dense.accuracy! - 0.002);
});

test('data that cannot show the allowed loss is all trained on, and the run says why its file is large', async () => {
  const { model, warnings } = await run({ compression: { goal: '0.2 points' } });
  expect(model).toEqual((await run({})).model);
  expect(warnings[0]).toMatch(/uncompressed.*needs 1,532 validation samples.*only 40; use at least 15,320/);
});

test('peers and students train on all other samples than those of the validation split, and epochs count those', async () => {
  const trained = new Set<string>();
  const { manifest, dataset, model, warnings } = await run(
    { compression: { goal: '30 points', distillation: 10 } },
    (dataset) => {
      const read: Dataset['train']['read'] = (index, into, offset, draw) => {
        dataset.train.read(index, into, offset, draw);
        // Only minibatches are augmented.
        if (draw !== undefined) trained.add(into.subarray(offset, offset + sampleSize(dataset)).join());
      };
      return { ...dataset, train: { count: dataset.train.count, labels: dataset.train.labels, read } };
    },
  );
  expect(manifest.limits.samples).toBe(2 * 360);
  expect(trained.size).toBe(360);
  const held = Array.from({ length: 40 }, (_, at) => samplesAt(dataset, dataset.validation!, Uint32Array.of(at)));
  expect(held.filter(({ inputs }) => trained.has(inputs.join()))).toEqual([]);
  expect(model.replicaBytes).toBeLessThan(784 * 12);
  expect(warnings).toEqual([]);
});

test('a run says so if the validation split rules out a small file', async () => {
  const { model, warnings } = await run({
    target: { metric: 'loss', value: null },
    compression: { goal: '0.00000000001 nats', distillation: 0 },
  });
  expect(model.replicaBytes).toBeGreaterThan(4 * 784 * 12);
  expect(warnings[0]).toMatch(/uncompressed, because 40 validation samples do not show/);
});
