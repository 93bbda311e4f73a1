import { join } from 'node:path';
import type { Scenario } from '../../scenarios/define-scenario.ts';
import { encodeContainer } from '../../src/formats/mur/encode-container.ts';
import { isFailure } from '../../src/support/errors.ts';
import { formatBytes, formatSeconds, formatShare } from '../../src/support/format.ts';
import type { ScenarioComponents } from '../run-scenario.ts';
import { withMethod } from './compression-methods.ts';
import { type TrainedNetwork, trainedNetwork } from './trained-network.ts';

/** What authors say of their own method on a network. */
export interface Published {
  readonly ratio: number;
  readonly accuracy: number;
  readonly source: string;
}

const deepCompression = 'Han et al., Deep Compression, ICLR 2016, table 1';
const surgery = 'Guo et al., Dynamic Network Surgery, NIPS 2016, in weights and not bytes';
const sparseDropout =
  'Molchanov et al., Variational Dropout Sparsifies Deep Neural Networks, ICML 2017, in weights and not bytes';
const published: Readonly<Record<string, Readonly<Record<string, Published>>>> = {
  'by-deviation': {
    'lenet-300-100': { ratio: 40, accuracy: 0.9842, source: deepCompression },
    'lenet-5': { ratio: 39, accuracy: 0.9926, source: deepCompression },
  },
  'dynamic-surgery': {
    'lenet-300-100': { ratio: 56, accuracy: 0.9801, source: surgery },
    'lenet-5': { ratio: 108, accuracy: 0.9909, source: surgery },
  },
  'variational-dropout': {
    'lenet-300-100': { ratio: 68, accuracy: 0.9808, source: sparseDropout },
    'lenet-5': { ratio: 280, accuracy: 0.9925, source: sparseDropout },
  },
};

/** What a method has made of a network. */
export interface CompressedNetwork {
  readonly name: string;
  /** Of a peer's file, the median; and how many times smaller that is than float32. */
  readonly bytes: number;
  readonly ratio: number;
  /** Of what the file holds, on the whole test set; null where the task has none. */
  readonly accuracy: number | null;
  readonly loss: number | null;
  /** With weights that are not 0, for one sample. */
  readonly multiplyAdds: number;
  readonly seconds: number;
  readonly published: Published | null;
}

export interface CompressionComparison {
  readonly network: string;
  /** Accuracy of the same run with whole replicas. */
  readonly unpruned: number | null;
  readonly unprunedLoss: number | null;
  readonly methods: readonly CompressedNetwork[];
  /** Names of the methods that left no network. */
  readonly diverged: readonly string[];
}

export interface CompressionInit {
  readonly network: string;
  /** Trains the network, and keeps replicas small. */
  readonly scenario: Scenario;
  readonly methods: readonly string[];
  /** For the folders of all runs. */
  readonly folder: string;
  readonly working: string;
}

/**
 * Trains a network once as it is, and once with each method, where the folder has none of that setting. Those that differ in their coder
 * alone write the same one. Null where it was interrupted; throws what a run failed of, unless a method has diverged.
 */
export async function compareCompression(
  components: ScenarioComponents,
  { network, scenario, methods, folder, working }: CompressionInit,
): Promise<CompressionComparison | null> {
  /** By all that training depends on. */
  const trained = new Map<string, TrainedNetwork>();
  /** Of the first network, the one as it is: a structure has fewer parameters before anything is pruned. */
  let wholeBytes: number | undefined;
  const resultOf = async (name: string, changed: Scenario): Promise<CompressedNetwork | null> => {
    const { coder, ...learning } = changed.compression;
    // Only the last score is shown.
    const everySamples = changed.evaluation.everySamples ?? changed.limits.samples;
    const prepared = {
      ...changed,
      control: null,
      compression: learning,
      evaluation: { ...changed.evaluation, everySamples },
    };
    const key = JSON.stringify(prepared);
    const paths = { out: join(folder, name), working };
    const made = trained.get(key) ?? (await trainedNetwork(components, prepared, paths));
    if (made === null) return null;
    trained.set(key, made);
    const { container, denseBytes, ...measures } = made;
    wholeBytes ??= denseBytes;
    const bytes = encodeContainer(container, [coder].flat()[0]).length;
    const result = {
      name,
      bytes,
      ratio: wholeBytes / bytes,
      ...measures,
      published: published[name]?.[container.model.name] ?? null,
    };
    const { accuracy, seconds } = result;
    components.progress.write(`${name}: ${formatBytes(bytes)}, ${formatShare(accuracy)}, ${formatSeconds(seconds)}\n`);
    return result;
  };
  const { compression, training } = scenario;
  const whole = await resultOf('unpruned', {
    ...scenario,
    compression: { ...compression, enabled: false, goal: undefined },
    training: { ...training, l1: 0 },
  });
  if (whole === null) return null;
  const results: CompressedNetwork[] = [];
  const diverged: string[] = [];
  for (const name of methods) {
    try {
      const result = await resultOf(name, withMethod(scenario, name));
      if (result === null) return null;
      results.push(result);
    } catch (error) {
      if (!isFailure(error, 'TRAINING_DIVERGED')) throw error;
      components.progress.write(`${name}: diverged\n`);
      diverged.push(name);
    }
  }
  return { network, unpruned: whole.accuracy, unprunedLoss: whole.loss, methods: results, diverged };
}
