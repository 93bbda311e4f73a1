import type { TaskName } from '../tasks/task.ts';
import type { DatasetLosses } from './data-loss.ts';
import type { Preparation } from './preparation.ts';
import type { ColumnSummary } from './tables/column-types.ts';
import type { NumberColumn } from './tables/table-preparation.ts';

/** The samples and targets of one split. Samples are read one at a time, so a peer reads only its own shard. */
export interface Split {
  readonly count: number;
  /**
   * The class of each sample, or null if the task is not classification. Used to shard by label without reading
   * samples.
   */
  readonly labels: Int32Array | null;
  /** Whether the samples are consecutive windows of one text. If so, each peer's shard is a contiguous passage. */
  readonly isText?: true;
  /** Returns a number for the subject of each sample, such as a patient, or null if the samples are independent. */
  subjects?(): Uint32Array | null;
  /**
   * Writes the preprocessed sample `index` into `into`, starting at `offset`.
   *
   * @param draw 32 random bits for data augmentation. If omitted, the sample is not augmented.
   */
  read(index: number, into: Float32Array, offset: number, draw?: number): void;
  /** Writes the targets of sample `index`. Defined only if the targets are not the entries of `labels`. */
  readTargets?(index: number, into: Float32Array, offset: number, draw?: number): void;
}

export interface Dataset extends DatasetLosses {
  readonly name: string;
  /** The default task for this data set. */
  readonly task: TaskName;
  /** The shape of one sample, for example [height, width] for grayscale images or [tokens] for text. */
  readonly sampleShape: readonly number[];
  /** The number of target values per sample, for example 1 for a class, or one per token for text. */
  readonly targetSize: number;
  /** The shape of the model's output for one sample: [classes], [tokens, vocabulary] or [columns]. */
  readonly outputShape: readonly number[];
  /** How raw data is preprocessed. Null if the sample shape implies the preprocessing (see `describeInput`). */
  readonly preparation: Preparation | null;
  /** A hash that lets peers detect that they hold different data. Null if the data is generated or private. */
  readonly digest: string | null;
  /** The hash of a peer's private data. It is never sent, and tells whether the data has changed since a checkpoint. */
  readonly privateDigest?: string;
  /** One-line notes about what the reader guessed, for the user to check. */
  readonly notes?: readonly string[];
  /** Values that do not fit the training data, one message each. Shown to the user before training starts. */
  readonly warnings?: readonly string[];
  /** The type and role of each column of a table. */
  readonly columns?: readonly ColumnSummary[];
  /** The statistics of a table's regression target, against which private tables are checked and clipped. */
  readonly numericTarget?: NumberColumn;
  readonly train: Split;
  readonly test: Split;
  /** Samples that no peer trains on, and that may decide how the model is compressed. See `withValidation`. */
  readonly validation?: Split;
  /** Whether the data has no test split, so that `test` is a held-out part of it. */
  readonly isHeldOut?: boolean;
  /** The column of a table whose subjects, such as patients, are held out whole. */
  readonly subjectColumn?: string;
  /**
   * The first held-out samples, at least `HASHED_SAMPLES` if there are as many. Needed if `data.test` has taken others
   * for `test`, because a model file identifies its data by the first ones.
   */
  readonly firstHeldOut?: Split;
}

/** A batch of samples in the layout that the compute backends expect. */
export interface Minibatch {
  readonly count: number;
  /** Shape [count, sample size], row-major. Tokens are stored as their integer IDs. */
  readonly inputs: Float32Array;
  /** Shape [count, target size]. Classes are stored as their integer indices. */
  readonly targets: Float32Array;
  /**
   * A teacher model's outputs for these samples, for distillation. If present, the loss uses them instead of `targets`.
   */
  readonly taught?: Float32Array;
  /** The seed for random operations such as dropout. The default is 0. */
  readonly seed?: number;
}

/** Samples without their targets. */
export type BatchInputs = Pick<Minibatch, 'count' | 'inputs'>;

/** Returns a view of the samples from `from` up to `to`, without the batch's seed. */
export function sliceBatch({ count, inputs, targets, taught }: Minibatch, from: number, to: number): Minibatch {
  const rowsOf = (values: Float32Array) =>
    values.subarray((from * values.length) / count, (to * values.length) / count);
  return {
    count: to - from,
    inputs: rowsOf(inputs),
    targets: rowsOf(targets),
    ...(taught && { taught: rowsOf(taught) }),
  };
}

/** Returns the number of values in one sample. */
export function sampleSize({ sampleShape }: Pick<Dataset, 'sampleShape'>): number {
  return sampleShape.reduce((product, side) => product * side, 1);
}

/** Returns the `Dataset` fields that all classification data sets have in common. */
export function classificationFields(
  classes: number,
): Pick<Dataset, 'task' | 'targetSize' | 'outputShape' | 'preparation'> {
  return { task: 'classification', targetSize: 1, outputShape: [classes], preparation: null };
}

/** Writes the targets of sample `index` into `into`, starting at `offset`. */
export function readTargets(split: Split, index: number, into: Float32Array, offset: number, draw?: number): void {
  if (split.readTargets) split.readTargets(index, into, offset, draw);
  else into[offset] = split.labels![index]!;
}
