import { expect, test } from 'vitest';
import { noiseFor } from '../../../bin/doctor/trial-training.ts';
import quickstart from '../../../scenarios/quickstart.ts';
import { maxMicroBatchSize, requireDeviceMemory, requireHostMemory } from '../../../trainer/compute/memory-needs.ts';
import { createCompute } from '../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { describeTrainer } from '../../../trainer/learner/trainer-info.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { transformer } from '../../../trainer/models/transformer.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';
import { resolveScenario } from '../../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../../trainer/resolver/manifest.ts';

const topology = transformer({ vocabulary: 50_257, context: 1024, width: 1024, heads: 16, blocks: 24 }).toJSON();
const manifestWith = async (exchange = {}) => ({
  ...(await manifestOf(resolveScenario({ ...quickstart, exchange }), '.')),
  model: { name: 'gpt2-medium', topology },
});

test('a model of 350 M parameters is accepted if it fits, and refused with the memory that it needs otherwise', async () => {
  const manifest = await manifestWith();
  requireHostMemory(manifest, 1, 32e9);
  expect(() => requireHostMemory(manifest, 2, 32e9)).toThrow(
    /need at least [\d.]+ GB of memory, but this machine has 32/,
  );
  expect(() => requireDeviceMemory('wasm', modelSpecOf(topology))).toThrow(/but the wasm backend has 2.15 GB/);
});

test('a pinned plan is refused for a model that exceeds a frame', async () => {
  const manifest = await manifestWith({ strategy: 'partial' });
  expect(() => requireHostMemory(manifest, 1, 1e12)).toThrow(/pinned plans/);
});

test('activations count: a large batch is split, and a sample that cannot fit is refused', () => {
  const withContext = (context: number) =>
    modelSpecOf(transformer({ vocabulary: 256, context, width: 256, heads: 4, blocks: 4 }).toJSON());
  expect(maxMicroBatchSize('wasm', withContext(64))).toBeGreaterThan(100);
  expect(maxMicroBatchSize('wasm', withContext(1024))).toBeLessThan(10);
  // Its attention kernel keeps the scores of one head only.
  requireDeviceMemory('wasm', withContext(4096));
  expect(() => requireDeviceMemory('wasm', withContext(10_000))).toThrow(/the activations of one sample need/);
});

test('a batch that is split under batch norm gets a warning', async () => {
  const topology = topologyOf('resnet-20').topology;
  const manifest = { ...(await manifestWith()), model: { name: 'resnet-20', topology } };
  const parts = {
    compute: await createCompute({ topology, backend: 'wasm' }),
    dataset: noiseFor(modelSpecOf(topology)),
  };
  const warningsAt = (batchSize: number) =>
    describeTrainer(
      parts,
      { ...manifest, peers: 1, training: { ...manifest.training, batchSize } },
      0,
      Uint32Array.of(0),
    ).warnings;
  expect(warningsAt(128)).toEqual([]);
  expect(warningsAt(4096)).toMatchObject([{ code: 'BATCH_NORM_SPLIT' }]);
});
