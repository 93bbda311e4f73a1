/** @module-tag slow */
import { layers, sequential } from '@tensorflow/tfjs-layers';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Fault } from '../../runner/simulator/faults.ts';
import { seededRandom } from '../../src/support/random.ts';
import { chooseBackend } from '../../trainer/compute/backends.ts';
import type { Compute } from '../../trainer/compute/compute.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import { resolveScenario, type ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../trainer/resolver/manifest.ts';
import { expectOneModel, runAudited } from './law.ts';

const PEERS = 12;
const dataset = digitsDataset({ seed: 1, train: 1_200, test: 200 });
const samples = evaluationSamples(dataset, 100, seededRandom(1));
const definition: ScenarioDefinition = {
  name: 'gossip',
  peers: PEERS,
  model: () =>
    sequential({
      layers: [layers.dense({ inputShape: [784], units: 8, activation: 'relu' }), layers.dense({ units: 10 })],
    }),
  training: { batchSize: 8 },
  exchange: { strategy: 'partial' as const, topology: 'gossip', feeds: 3, localSteps: 2, partitions: 2, density: 0.05 },
  evaluation: { everySamples: 8 * 2 * PEERS * 50 },
  target: { value: 1 },
  limits: { samples: 8 * 2 * PEERS * 55 },
};
/** A round takes 200 ms. */
const surroundings = { link: { latencyMs: 5, jitterMs: 20 }, model: { stepMs: 100, evaluationMs: 5 } };

let manifest: Manifest;
let compute: Compute;

beforeAll(async () => {
  await chooseBackend('wasm');
  manifest = await manifestOf(resolveScenario({ ...definition, seed: 3 }), process.cwd());
  compute = await createCompute({ topology: manifest.model.topology, backend: 'wasm' });
});
afterAll(() => compute.dispose());

function swarm(faults: readonly Fault[], limits: Partial<Manifest['limits']> = {}) {
  const limited = { ...manifest, limits: { ...manifest.limits, ...limits } };
  return runAudited(
    { compute, dataset, samples },
    { manifest: limited, ...surroundings, faults, checkpointSeconds: 1 },
  );
}

test('a gossiping swarm finishes with equal weights when one peer restarts, one leaves and one joins late', async () => {
  const outcome = await swarm([
    { kind: 'crash', peer: 3, atMs: 3_000 },
    { kind: 'crash', peer: 5, atMs: 4_000 },
    { kind: 'start', peer: 3, atMs: 5_500 },
    { kind: 'start', peer: PEERS, atMs: 7_000 },
  ]);
  // The new peer duplicates another peer's shard, and the departed peer's shard is unassigned.
  expectOneModel(outcome, PEERS, ['TOO_FAR_BEHIND']);
});

test('a gossiping swarm that splits in half finishes with equal weights after reconnecting', async () => {
  const outcome = await swarm([
    { kind: 'part', peers: [0, 1, 2, 3, 4, 5], atMs: 3_000 },
    { kind: 'part', peers: [], atMs: 7_000 },
  ]);
  expectOneModel(outcome, PEERS);
});

test('a gossiping swarm starts together, so no peer downloads a snapshot', async () => {
  const { events } = await swarm([], { samples: 8 * 2 * PEERS * 20 });
  const started = events.filter(({ type }) => type === 'started').map(({ atMs }) => atMs);
  expect(started).toHaveLength(PEERS);
  expect(Math.max(...started) - Math.min(...started)).toBeLessThan(2000);
  expect(events.filter(({ type }) => type === 'adopted')).toEqual([]);
});
