import { type GivenExchange, resolveExchange } from '../../peer/strategies/exchange-settings.ts';
import { strategyNamed } from '../../peer/strategies/registry.ts';
import { MANIFEST_VERSION, type Manifest, manifestSchema } from '../../trainer/manifest.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';

/** A network of 784-16-10: large enough to learn the digits, small enough to train in milliseconds. */
const { topology } = modelSpecOf({
  class_name: 'Sequential',
  config: {
    layers: [
      { class_name: 'InputLayer', config: { batch_input_shape: [null, 784] } },
      { class_name: 'Dense', config: { units: 16, activation: 'relu' } },
      { class_name: 'Dense', config: { units: 10, activation: 'linear' } },
    ],
  },
});

export const PLAIN_SGD = { optimizer: 'sgd', weightDecay: 0, beta2: 0.99, warmup: 0, guard: true };

type Sections = {
  [S in Exclude<keyof Manifest, 'exchange'>]?: Manifest[S] extends object ? Partial<Manifest[S]> : Manifest[S];
} & { exchange?: Partial<GivenExchange> };

/** A valid manifest of a small run with the default exchange, with fields of some sections replaced. */
export function testManifest(replaced: Sections = {}): Manifest {
  return pinnedManifest({ ...replaced, exchange: { strategy: 'adaptive', ...replaced.exchange } });
}

/** Like `testManifest`, with a pinned plan of the strategy `partial`. */
export function pinnedManifest(replaced: Sections = {}): Manifest {
  const manifest = {
    murmuration: MANIFEST_VERSION,
    name: 'test',
    seed: 5,
    peers: 2,
    model: { name: 'mlp-16', topology: { ...topology } },
    start: null,
    data: { kind: 'digits', path: null, train: 600, test: 200, labelsPerPeer: null },
    training: {
      batchSize: 16,
      learningRate: 0.1,
      momentum: 0.9,
      schedule: 'constant',
      clipNorm: null,
      l1: 0,
      ...PLAIN_SGD,
    },
    exchange: { strategy: 'partial', localSteps: 2, density: 0.05, warmup: [] },
    compression: { enabled: false, density: 0.1, levels: 8 },
    evaluation: { everySamples: 1000, samples: 100 },
    target: { metric: 'accuracy', value: 0.9, replicaBytes: null },
    limits: { samples: 100_000, seconds: 100 },
    backend: 'wasm',
  };
  const sections = Object.entries(replaced).map(([name, value]) => {
    const former = manifest[name as keyof typeof manifest];
    return [name, typeof former === 'object' && former !== null ? { ...former, ...(value as object) } : value];
  });
  const given = manifestSchema.parse({ ...manifest, ...Object.fromEntries(sections) });
  return { ...given, exchange: resolveExchange(given.exchange) };
}

/** Returns the strategy that `exchange.strategy` names, which must have a pinned plan. */
export function pinnedStrategyOf({ exchange }: { exchange: GivenExchange }) {
  const strategy = strategyNamed(exchange.strategy);
  if (strategy.isPlanned) throw new Error(`${exchange.strategy} has no pinned plan`);
  return strategy;
}
