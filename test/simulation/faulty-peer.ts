import { runVirtualPeers } from '../../runner/simulator/virtual-swarm.ts';
import { inlineTrainers } from '../../runner/simulator/virtual-trainers.ts';
import { seededRandom } from '../../src/support/random.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import type { Dataset } from '../../trainer/data/dataset.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { swarmConfigOf } from '../../trainer/learner/swarm-config-of.ts';
import { trainerSetupOf } from '../../trainer/learner/trainer.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import type { ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import { perceptron, prepared } from './small-swarm.ts';

const base = {
  name: 'faulty-peer',
  // Just large enough to be streamed.
  model: () => perceptron(44),
  exchange: { strategy: 'partial' as const, density: 0.05 },
  target: { value: 1 },
  limits: { samples: 48_000 },
};
const dataset = digitsDataset({ seed: 1, train: 12_000, test: 2_000 });
const samples = evaluationSamples(dataset, 256, seededRandom(1));

/** What a fault does to sample number `index`, whose values are `sample`. */
const dataFaults = {
  outliers: (sample: Float32Array, index: number) => index % 50 === 0 && sample.fill(9999, 400, 401),
  'another unit': (sample: Float32Array) => sample.forEach((value, i) => sample.fill(1000 * value, i, i + 1)),
  NaN: (sample: Float32Array, index: number) => index % 50 === 0 && sample.fill(Number.NaN, 400, 401),
};
export const faultKinds = [...(Object.keys(dataFaults) as (keyof typeof dataFaults)[]), 'learning rate'] as const;

export interface Fault {
  readonly kind: (typeof faultKinds)[number];
  readonly peers: readonly number[];
  /** Fraction of the run after which it begins. */
  readonly from: number;
}

/** Trains on digits while some peers get bad numbers. */
export async function runWithFault(definition: Partial<ScenarioDefinition>, fault: Fault | null) {
  const { manifest, compute } = await prepared({ ...base, ...definition });
  const files = new Map<string, Uint8Array>();
  const warnings: { peer: string; code: string }[] = [];
  const result = await runVirtualPeers(
    inlineTrainers((shard) => {
      const own = fault?.peers.includes(shard) ? withFault(manifest, fault) : { manifest, dataset };
      return trainerSetupOf({ compute, dataset: own.dataset, samples }, own.manifest);
    }),
    {
      config: swarmConfigOf(manifest),
      link: { latencyMs: 1 },
      model: { stepMs: 5, evaluationMs: 5 },
      onEvent: (event) => event.type === 'warning' && warnings.push(event),
      saveModel: (peer, file) => {
        files.set(peer, file);
        return peer;
      },
    },
  )
    .then(
      ({ reports, survivors }) => ({ reports, survivors, error: null }),
      (error: unknown) => ({ reports: [], survivors: [] as string[], error }),
    )
    .finally(() => compute.dispose());
  return { ...result, files, warnings };
}

export async function accuracyOf(weights: Float32Array): Promise<number> {
  const { compute } = await prepared(base);
  const { accuracy } = await compute.evaluate(weights, samples.whole);
  compute.dispose();
  return accuracy!;
}

function withFault(manifest: Manifest, { kind, from }: Fault): { manifest: Manifest; dataset: Dataset } {
  let drawn = 0;
  const hasBegun = () => drawn >= (from * manifest.limits.samples) / manifest.peers;
  const read: Dataset['train']['read'] = (index, into, offset, draw) => {
    dataset.train.read(index, into, offset, draw);
    if (kind !== 'learning rate' && hasBegun()) dataFaults[kind](into.subarray(offset, offset + 784), index);
    drawn++;
  };
  const training = {
    ...manifest.training,
    get learningRate() {
      return manifest.training.learningRate * (kind === 'learning rate' && hasBegun() ? 1000 : 1);
    },
  };
  return { manifest: { ...manifest, training }, dataset: { ...dataset, train: { ...dataset.train, read } } };
}
