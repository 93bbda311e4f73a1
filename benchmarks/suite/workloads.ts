import type { ScenarioDefinition } from '../../scenarios/resolution/define-scenario.ts';
import { transformer } from '../../trainer/models/transformer.ts';
import type { Datasets } from '../benchmark.ts';

/** The paths of the data sets, and of the generated table. */
export interface Inputs extends Datasets {
  readonly table: string;
}

interface CommonFields {
  readonly name: string;
  readonly title: string;
  readonly metric: 'accuracy' | 'loss' | 'error';
  readonly peers: number;
  readonly seeds: readonly number[];
  /** Link speeds in Mbit/s. */
  readonly links: readonly number[];
  readonly needsText?: boolean;
  /** The workload whose synchronous runs this one reuses, because its whole batch is the same. */
  readonly synchronousOf?: string;
}

/** A workload of the built-in trainer, which is simulated. */
export interface SimulatedWorkload extends CommonFields {
  readonly kind: 'simulated';
  /** Samples per step on each peer. */
  readonly batchSize: number;
  /** Samples of all peers together. */
  readonly samples: number;
  /** If the size of the training set is given, only one peer trains alone. Otherwise all do, and the median counts. */
  readonly trainingSetSize?: number;
  scenario(inputs: Inputs): Pick<ScenarioDefinition, 'model' | 'data' | 'training'>;
}

/** A workload of `finetune.py`, which runs as real processes. */
export interface LoraWorkload extends CommonFields {
  readonly kind: 'lora';
  readonly rank: number;
  readonly steps: number;
}

export type Workload = SimulatedWorkload | LoraWorkload;

const DEFAULTS = { kind: 'simulated', peers: 4, seeds: [1, 2], links: [100, 10, 1] } as const;

const resnet: SimulatedWorkload = {
  ...DEFAULTS,
  name: 'resnet',
  title: 'ResNet-8, CIFAR-10',
  metric: 'accuracy',
  batchSize: 32,
  samples: 40_960,
  trainingSetSize: 50_000,
  scenario: ({ cifar }) => ({ model: 'resnet-8', data: { kind: 'cifar10', path: cifar ?? null, test: 2000 } }),
};

/** The workloads, with the slowest simulations first so that the cores finish together. */
export const workloads: readonly Workload[] = [
  resnet,
  {
    ...resnet,
    name: 'resnet-16-peers',
    title: 'ResNet-8, 16 peers',
    peers: 16,
    batchSize: 8,
    links: [10],
    synchronousOf: resnet.name,
  },
  {
    ...DEFAULTS,
    kind: 'lora',
    name: 'lora',
    title: 'LoRA, distilgpt2',
    metric: 'loss',
    needsText: true,
    rank: 8,
    steps: 48,
  },
  {
    ...DEFAULTS,
    name: 'text',
    title: 'Character transformer',
    metric: 'loss',
    needsText: true,
    batchSize: 8,
    samples: 12_800,
    scenario: ({ text }) => ({
      model: ({ sampleShape: [context], outputShape }) =>
        transformer({ vocabulary: outputShape.at(-1)!, context: context!, width: 64, heads: 4, blocks: 2 }),
      data: { kind: 'text', path: text!, context: 32, test: 1024 },
      training: { optimizer: 'adamw', learningRate: 0.005, warmup: 0.1, schedule: 'cosine' },
    }),
  },
  {
    ...DEFAULTS,
    name: 'mnist',
    title: 'MNIST, split by label',
    metric: 'accuracy',
    batchSize: 64,
    samples: 100_000,
    scenario: ({ mnist }) => ({ model: 'mlp-100', data: { kind: 'mnist', path: mnist ?? null, labelsPerPeer: 2 } }),
  },
  {
    ...DEFAULTS,
    name: 'table',
    title: 'Regression table',
    metric: 'error',
    batchSize: 32,
    samples: 64_000,
    scenario: ({ table }) => ({ data: { kind: 'table', path: table, target: 'y' } }),
  },
];
