import type { BackendName } from '../src/config/backends.ts';
import type { Evaluation } from '../trainer/inference/evaluate-path.ts';
import type { TaskName } from '../trainer/tasks/task.ts';
import { AbortError } from './errors.ts';

/** The options of `loadModel`. */
export interface LoadModelOptions {
  /** The compute backend. The default is the fastest available. */
  readonly backend?: BackendName | undefined;
  /** Called for each installed backend that is skipped because it does not work. */
  readonly onWarning?: ((message: string) => void) | undefined;
}

/** A table row: an object keyed by column name. Null, undefined and NaN are missing values. */
export type Row = object;

/**
 * The input of `Model.predict`: the path of a file or folder, one sample, or a list of samples. A sample is a row
 * object, the bytes of an image file, or an array of numbers. In a list, an image may also be a path. For an image
 * model, an array other than a `Uint8Array` holds pixels of the model's shape, channels last, from 0 to 1 or to 255.
 */
export type PredictInput = string | Row | Uint8Array | readonly (Row | Uint8Array | string | ArrayLike<number>)[];

/** The result for one sample. Which fields are present depends on the model's task. */
export interface Prediction {
  /** The sample's file name, or its position counted from 1. */
  readonly name: string;
  /** Classification: the most likely class. */
  readonly class?: string;
  /** The probability of `class` or `next`. */
  readonly certainty?: number;
  /** Multi-label classification: the labels with a probability above 0.5, and their probabilities. */
  readonly labels?: Readonly<Record<string, number>>;
  /** Regression: the value of each target column, in its original units. */
  readonly values?: Readonly<Record<string, number>>;
  /** Language models: the most likely next token. */
  readonly next?: string;
  /** Language models: the mean loss per token of the file, or null if it has fewer than two tokens. */
  readonly loss?: number | null;
  /** The true target, if the input includes it. */
  readonly right?: string | readonly string[] | Readonly<Record<string, number>>;
  /** Set if the sample has no prediction, such as an empty row or a broken image. See `notes` and `warnings`. */
  readonly skipped?: true;
}

/** The result of `Model.predict`. It has the fields of `murmur predict --json`. */
export interface PredictResult {
  /** One entry per sample, in input order, including skipped samples. */
  readonly predictions: readonly Prediction[];
  /** The number of samples that have a target. For text, the number of tokens. */
  readonly scored: number;
  /** The mean loss on the scored samples. */
  readonly loss?: number;
  /** The accuracy on the scored samples, if the task has one. */
  readonly accuracy?: number;
  /** Regression: the mean absolute error on the scored samples. */
  readonly error?: number;
  /** Notes on skipped samples and ignored columns. */
  readonly notes: readonly string[];
  /** Warnings about values that do not fit the training data. */
  readonly warnings: readonly string[];
  /** The compute backend that was used. */
  readonly backend: BackendName;
}

/** The options of `Model.generate`. */
export interface GenerateOptions {
  /** The number of tokens to generate. The default is 500. */
  readonly length?: number | undefined;
  /** The sampling temperature. The default is 0.8, and 0 selects greedy decoding. */
  readonly temperature?: number | undefined;
  /** The random seed. The default is 1. */
  readonly seed?: number | undefined;
  /** Called with the prompt, and then with each piece of text as it is generated. */
  readonly onText?: ((text: string) => void) | undefined;
  /** Stops generation with an `AbortError`. */
  readonly signal?: AbortSignal | undefined;
}

/** A trained model with its preprocessing. It keeps its weights ready until it is garbage-collected, and needs no closing. */
export interface Model {
  /** The name of the architecture, such as `mlp-100`. */
  readonly name: string;
  /** The task that the model was trained for. */
  readonly task: TaskName;
  /** The names of the classes, labels or target columns. Empty for a language model. */
  readonly outputs: readonly string[];
  /**
   * Runs inference, as `murmur predict` does. The input is preprocessed as in training.
   *
   * @throws MurmurError with the code DATA_MISSING or DATA_CORRUPT if the input does not fit the model
   */
  predict(input: PredictInput): Promise<PredictResult>;
  /**
   * Continues a prompt with a language model, as `murmur sample` does. Returns the prompt and its continuation.
   *
   * @throws MurmurError with the code FILE_INVALID if this is not a language model
   */
  generate(prompt?: string, options?: GenerateOptions): Promise<string>;
  /**
   * Scores the model on the labeled data at a path, as `murmur evaluate` does. For the generated data set, pass
   * `digits` and the run's `seed`.
   */
  evaluate(path: string, options?: { readonly seed?: number | undefined }): Promise<Evaluation>;
}

/**
 * Loads a `.mur` model file. `file` may be null so that `summary.peers[0].file` can be passed directly.
 *
 * @throws MurmurError with the code FILE_INVALID if the file is missing or damaged, or `file` is null
 */
export async function loadModel(file: string | null | undefined, options: LoadModelOptions = {}): Promise<Model> {
  const { checkOptions, checkString } = await import('./options.ts');
  const { openModel } = await import('./open-model.ts');
  checkOptions('loadModel', options);
  const model = await openModel(file, options);
  return {
    name: model.saved.model.name,
    task: model.usage.task,
    outputs: model.usage.preparation.outputs ?? [],

    async predict(input) {
      const isList = Array.isArray(input) && typeof input[0] !== 'number';
      const predictions: Prediction[] = [];
      const score = await model.predictEach(typeof input === 'string' || isList ? input : [input], (row) => {
        predictions.push(row.prediction ?? { name: row.name, skipped: true });
      });
      return { predictions, ...score };
    },

    async generate(prompt = '', options = {}) {
      checkString('prompt', prompt, 'pass the text to continue');
      checkOptions('generate', options);
      const { length = 500, temperature = 0.8, seed = 1, onText, signal } = options;
      let text = '';
      for await (const piece of model.generate({ prompt, length, temperature, seed })) {
        // CPU backends never yield to the event loop, so without this a timer could not abort the signal.
        await new Promise(setImmediate);
        if (signal?.aborted) throw new AbortError(signal.reason);
        onText?.(piece);
        text += piece;
      }
      return text;
    },

    async evaluate(path, options = {}) {
      checkString('path', path, 'pass a file or folder with test data');
      checkOptions('evaluate', options);
      const { task: _, ...evaluation } = await model.evaluate({ path, seed: options.seed ?? 1, onRemarks: () => {} });
      return evaluation;
    },
  };
}
