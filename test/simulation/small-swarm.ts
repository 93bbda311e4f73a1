import { layers, sequential } from '@tensorflow/tfjs-layers';
import { resolveExchange } from '../../peer/strategies/exchange-settings.ts';
import { seededRandom } from '../../src/support/random.ts';
import { chooseBackend } from '../../trainer/compute/backends.ts';
import type { Compute } from '../../trainer/compute/compute.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import { resolveScenario, type ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../trainer/resolver/manifest.ts';

/** A 784-`units`-10 model. */
export const perceptron = (units: number) =>
  sequential({ layers: [layers.dense({ inputShape: [784], units, activation: 'relu' }), layers.dense({ units: 10 })] });

/** The base scenario of most simulated swarms. Each adds its own name and sample limit. */
export const fourPeers = {
  peers: 4,
  model: () => perceptron(12),
  training: { batchSize: 16 },
  exchange: { strategy: 'partial' as const, localSteps: 2, partitions: 2, density: 0.05 },
  // Never reached, so the peers train until the sample limit.
  target: { value: 1 },
} satisfies Partial<ScenarioDefinition>;

export const withDefaultExchange = (pinned: Manifest): Manifest => ({
  ...pinned,
  exchange: resolveExchange({ ...pinned.exchange, strategy: 'adaptive' }),
});

/** Returns a manifest with its pinned plan, and the same with the default exchange, each under a name for test titles. */
export function withBothExchanges(pinned: Manifest): [string, Manifest][] {
  return [
    ['a pinned plan', pinned],
    ['the default exchange', withDefaultExchange(pinned)],
  ];
}

/** The number of samples that four such peers train on in the given number of rounds. */
export const samplesOf = (rounds: number): number => 16 * 2 * 4 * rounds;

/** The digits data set and its evaluation subset. */
export function digits(sizes: { readonly train: number; readonly test: number }, evaluated: number) {
  const dataset = digitsDataset({ seed: 1, ...sizes });
  return { dataset, samples: evaluationSamples(dataset, evaluated, seededRandom(1)) };
}

/** The manifest of a scenario and the compute engine for its model. The caller must dispose of the engine. */
export async function prepared(definition: ScenarioDefinition): Promise<{ manifest: Manifest; compute: Compute }> {
  await chooseBackend('wasm');
  const manifest = await manifestOf(resolveScenario(definition), process.cwd());
  return { manifest, compute: await createCompute({ topology: manifest.model.topology, backend: 'wasm' }) };
}
