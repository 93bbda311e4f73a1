import { join } from 'node:path';
import { isFailure } from '../../src/support/errors.ts';
import { formatBytes, formatPercent, formatSeconds } from '../../src/support/format.ts';
import { encodeContainer } from '../formats/mur/encode-container.ts';
import type { Scenario } from '../resolver/define-scenario.ts';
import type { ScenarioComponents } from '../run/run-scenario.ts';
import { withMethod } from './compression-methods.ts';
import { type TrainedModel, trainedModel } from './trained-model.ts';

/** The result that a method's authors published for a model. */
export interface Published {
  readonly ratio: number;
  readonly accuracy: number;
  readonly source: string;
}

const deepCompression = 'Han et al., Deep Compression, ICLR 2016, table 1';
const surgery = 'Guo et al., Dynamic Network Surgery, NIPS 2016 (counts weights, not bytes)';
const sparseDropout =
  'Molchanov et al., Variational Dropout Sparsifies Deep Neural Networks, ICML 2017 (counts weights, not bytes)';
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

/** The result of one compression method. */
export interface CompressionResult extends Omit<TrainedModel, 'container' | 'denseBytes'> {
  readonly name: string;
  /** The median size of the peers' model files. */
  readonly bytes: number;
  /** The float32 size of the uncompressed model divided by `bytes`. */
  readonly ratio: number;
  readonly published: Published | null;
}

export interface CompressionComparison {
  readonly network: string;
  /** The accuracy of the same run without compression. */
  readonly unpruned: number | null;
  readonly unprunedLoss: number | null;
  readonly methods: readonly CompressionResult[];
  /** The methods with which training diverged. */
  readonly diverged: readonly string[];
}

export interface CompressionInit {
  readonly network: string;
  /** The scenario that trains and compresses the model. */
  readonly scenario: Scenario;
  readonly methods: readonly string[];
  /** The folder that holds all runs. */
  readonly folder: string;
}

/**
 * Trains a model once without compression and once per method, reusing any runs already in the folder. Methods that
 * differ only in their entropy coder share one run. Throws `Interrupted` and the errors of failed runs,
 * except that a diverged method is listed in the result.
 */
export async function compareCompression(
  components: ScenarioComponents,
  { network, scenario, methods, folder }: CompressionInit,
): Promise<CompressionComparison> {
  /** Trained models, keyed by every setting that affects training. */
  const trained = new Map<string, TrainedModel>();
  /** The float32 size of the uncompressed model. It is the baseline even for structures with fewer parameters. */
  let wholeBytes: number | undefined;
  const resultOf = async (name: string, changed: Scenario): Promise<CompressionResult> => {
    const { coder, ...learning } = changed.compression;
    // Evaluate only at the end, because only the final score is shown.
    const everySamples = changed.evaluation.everySamples ?? changed.limits.samples;
    const prepared = {
      ...changed,
      control: null,
      compression: learning,
      evaluation: { ...changed.evaluation, everySamples },
    };
    const key = JSON.stringify(prepared);
    const made = trained.get(key) ?? (await trainedModel(components, prepared, join(folder, name)));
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
    components.progress.write(
      `${name}: ${formatBytes(bytes)}, ${formatPercent(accuracy)}, ${formatSeconds(seconds)}\n`,
    );
    return result;
  };
  const { compression, training } = scenario;
  const whole = await resultOf('unpruned', {
    ...scenario,
    compression: { ...compression, enabled: false, goal: undefined },
    training: { ...training, l1: 0 },
  });
  const results: CompressionResult[] = [];
  const diverged: string[] = [];
  for (const name of methods) {
    try {
      results.push(await resultOf(name, withMethod(scenario, name)));
    } catch (error) {
      if (!isFailure(error, 'TRAINING_DIVERGED')) throw error;
      components.progress.write(`${name}: diverged\n`);
      diverged.push(name);
    }
  }
  return { network, unpruned: whole.accuracy, unprunedLoss: whole.loss, methods: results, diverged };
}
