import { lossMessages } from '../../trainer/data/data-loss.ts';
import { type Dataset, readTargets, sampleSize } from '../../trainer/data/dataset.ts';
import { describeInput } from '../../trainer/data/images/normalization.ts';
import { countsOf } from '../../trainer/data/sampling/split-shards.ts';
import type { ColumnSummary } from '../../trainer/data/tables/column-types.ts';
import type { TaskName } from '../../trainer/tasks/task.ts';
import { sampleText, unscaled } from './sample-text.ts';

/** The number of samples to preview. */
const SHOWN = 3;

/** A description of a data set, as `murmur data --json` prints it. */
export interface Overview {
  readonly kind: string;
  readonly task: TaskName;
  readonly samples: { readonly train: number; readonly test: number };
  /** The shape of one sample. */
  readonly shape: readonly number[];
  /** The sample counts per class. Null unless each sample has exactly one class. */
  readonly classes: readonly { readonly name: string; readonly train: number; readonly test: number }[] | null;
  /** How raw values are converted to model inputs. */
  readonly scaling: string;
  readonly digest: string | null;
  /** Notes on skipped data and on how the data were interpreted. */
  readonly notes: readonly string[];
  /** Values that do not fit the training data. */
  readonly warnings: readonly string[];
  /** The type and role of each column. Null unless the data is a table. */
  readonly columns: readonly ColumnSummary[] | null;
  /** The first training samples, rendered as text. */
  readonly first: readonly { readonly target: string; readonly lines: readonly string[] }[];
}

export function overviewOf(dataset: Dataset): Overview {
  const { name, task, sampleShape, preparation, digest, train, test } = dataset;
  const size = sampleSize(dataset);
  const first = Array.from({ length: Math.min(SHOWN, train.count) }, (_, index) => {
    const sample = new Float32Array(size);
    train.read(index, sample, 0);
    return { target: targetText(dataset, index), lines: sampleText(sample, sampleShape, preparation) };
  });
  return {
    kind: name,
    task,
    samples: { train: train.count, test: test.count },
    shape: sampleShape,
    classes: classCounts(dataset),
    scaling: scalingText(dataset),
    digest,
    // Copied last, because reading the samples can add notes about broken files.
    notes: [...(dataset.notes ?? []), ...lossMessages(dataset)],
    warnings: dataset.warnings ?? [],
    columns: dataset.columns ?? null,
    first,
  };
}

function classCounts(dataset: Dataset): Overview['classes'] {
  const { train, test, outputShape } = dataset;
  if (train.labels === null || test.labels === null) return null;
  const trainCounts = countsOf(train.labels, outputShape[0]!);
  const testCounts = countsOf(test.labels, outputShape[0]!);
  return Array.from(trainCounts, (count, label) => ({
    name: className(dataset, label),
    train: count,
    test: testCounts[label]!,
  }));
}

function className({ preparation }: Dataset, label: number): string {
  return preparation?.outputs?.[label] ?? String(label);
}

/** Formats a sample's target. Empty for text, whose targets are the sample's own next tokens. */
function targetText(dataset: Dataset, index: number): string {
  const { train, task, targetSize, preparation } = dataset;
  if (train.labels !== null) return className(dataset, train.labels[index]!);
  if (task === 'next-token') return '';
  const targets = new Float32Array(targetSize);
  readTargets(train, index, targets, 0);
  return Array.from(targets, (value, at) => {
    const { mean, deviation } = preparation?.scale?.[at] ?? { mean: 0, deviation: 1 };
    return unscaled(value, mean, deviation);
  }).join(', ');
}

function scalingText({ preparation, sampleShape, outputShape }: Dataset): string {
  switch (preparation?.input.kind) {
    case 'text':
      return `${preparation.input.tokens.kind} as token IDs below ${outputShape[1]}`;
    case 'table':
      return '(value - mean) / deviation of each column; categories are one-hot encoded';
    case 'numbers':
      return preparation.input.mean.length > 1
        ? '(value - mean) / deviation of each column'
        : '(value - mean) / deviation';
    default:
      return describeInput(sampleShape);
  }
}
