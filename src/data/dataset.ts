import type { TaskName } from '../tasks/task.ts';
import type { Preparation } from './preparation.ts';
import type { ColumnSummary } from './tables/column-types.ts';
import type { NumberColumn } from './tables/table-preparation.ts';

/** Samples and what a network is to say of them, read one at a time so that a peer touches only those of its own shard. */
export interface Split {
  readonly count: number;
  /** The class of each sample, where each has exactly one: known without reading the samples, so that shards can be dealt out by it. */
  readonly labels: Int32Array | null;
  /** Whether neighbors are parts of one text: a peer gets a passage of it, not windows from everywhere. */
  readonly isText?: true;
  /**
   * Writes sample `index` as float32, scaled or normalized as the data set does it, into `into` from `offset` on.
   *
   * @param draw 32 random bits by which a sample is varied in training; left out, it is as it is
   */
  read(index: number, into: Float32Array, offset: number, draw?: number): void;
  /** Writes what a network is to say of that sample, where this is not its label. */
  readTargets?(index: number, into: Float32Array, offset: number, draw?: number): void;
}

export interface Dataset {
  readonly name: string;
  /** What a network is trained for on these samples, unless the run says otherwise. */
  readonly task: TaskName;
  /** Shape of one sample as the data set stores it: [height, width] of grey pictures, [tokens] of text. */
  readonly sampleShape: readonly number[];
  /** Numbers that say what is right of one sample: 1 for a class, one for each place of a text. */
  readonly targetSize: number;
  /** Shape of what a network gives for one sample: [classes], [tokens, vocabulary], [columns]. */
  readonly outputShape: readonly number[];
  /** How samples are made of raw data; null where the shape of a sample tells it (see `describeInput`). */
  readonly preparation: Preparation | null;
  /** By which peers notice that they hold different data; null where these follow from the manifest alone. */
  readonly digest: string | null;
  /** What was understood of the files that may have been meant otherwise, and what was left out, a line each. */
  readonly notes?: readonly string[];
  /** Values that do not fit the training data, one message each. Shown to the user before training starts. */
  readonly warnings?: readonly string[];
  /** The type and role of each column of a table. */
  readonly columns?: readonly ColumnSummary[];
  /** The statistics of a table's regression target, against which private tables are checked and clipped. */
  readonly numericTarget?: NumberColumn;
  readonly train: Split;
  readonly test: Split;
  /** What batch norms are measured on, where not all peers have the training samples. */
  readonly measured?: Split;
}

/** Samples side by side, as compute takes them. */
export interface Minibatch {
  readonly count: number;
  /** [count, sample size], row after row; tokens are whole numbers. */
  readonly inputs: Float32Array;
  /** [count, target size]; classes are whole numbers. */
  readonly targets: Float32Array;
  /** A teacher's outputs for these samples: a gradient leads to them instead of the targets. */
  readonly taught?: Float32Array;
  /** What chance has a part in takes its numbers from this; 0 where left out. */
  readonly seed?: number;
}

/** Floats of one sample. */
export function sampleSize({ sampleShape }: Pick<Dataset, 'sampleShape'>): number {
  return sampleShape.reduce((product, side) => product * side, 1);
}

/** What a data set of pictures or rows that have one class each says beside its samples. */
export function classesOf(classes: number): Pick<Dataset, 'task' | 'targetSize' | 'outputShape' | 'preparation'> {
  return { task: 'classification', targetSize: 1, outputShape: [classes], preparation: null };
}

/** Writes what a network is to say of sample `index`. */
export function readTargets(split: Split, index: number, into: Float32Array, offset: number, draw?: number): void {
  if (split.readTargets) split.readTargets(index, into, offset, draw);
  else into[offset] = split.labels![index]!;
}
