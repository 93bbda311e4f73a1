import { type Random, seededRandom } from '../../../src/support/random.ts';
import type { Dataset, Split } from '../dataset.ts';
import { firstRows, integersOf, rowsWhere } from './row-numbers.ts';
import { countsOf } from './split-shards.ts';

/** One in this many training samples is held out for validation. */
export const SAMPLES_PER_VALIDATION = 10;
/** Fewer samples measure nothing, so they stay in training. */
const MIN_VALIDATION_SAMPLES = 16;
/** More samples would cost more training data and time than their precision is worth. */
export const MAX_VALIDATION_SAMPLES = 10_000;
/** A training window of a text is moved by up to its length, and tokens differ in length, so this many stay unused. */
const GAP_WINDOWS = 2;

/** Returns how many of so many training samples are held out for validation. */
export function validationCount(samples: number): number {
  return Math.min(MAX_VALIDATION_SAMPLES, Math.floor(samples / SAMPLES_PER_VALIDATION));
}

/**
 * Moves a part of the training split to `validation`. As for the test set, that is the end of a text, or whole subjects,
 * or else random samples. Every class keeps a training sample.
 */
export function withValidation(dataset: Dataset, seed: number): Dataset {
  const { train, outputShape } = dataset;
  const wanted = validationCount(train.count);
  if (wanted < MIN_VALIDATION_SAMPLES) return dataset;
  if (train.isText) {
    const from = train.count - wanted;
    const validation = partOf(train, wanted, (index) => from + index);
    return { ...dataset, train: partOf(train, from - GAP_WINDOWS, (index) => index), validation };
  }
  const held = drawGroups(train, outputShape.at(-1)!, wanted, seededRandom(seed).fork('validation'));
  if (held.length < MIN_VALIDATION_SAMPLES) return dataset;
  const isHeld = new Set(held);
  const kept = rowsWhere(firstRows(train.count), (index) => !isHeld.has(index));
  return {
    ...dataset,
    train: partOf(train, kept.length, (index) => kept[index]!),
    validation: partOf(train, held.length, (index) => held[index]!),
  };
}

/** Returns the samples of random subjects, one subject after the other. Whole subjects may add up to twice `wanted`. */
function drawGroups(train: Split, classes: number, wanted: number, random: Random): number[] {
  const { count, labels } = train;
  const subjects = train.subjects?.();
  const groups = subjects && [...Map.groupBy(subjects.keys(), (index) => subjects[index]).values()];
  const left = labels && countsOf(labels, classes);
  const held: number[] = [];
  for (const at of random.shuffle(firstRows(groups?.length ?? count))) {
    if (held.length >= wanted) break;
    const group = groups?.[at] ?? [at];
    if (held.length + group.length > 2 * wanted) continue;
    if (left !== null) {
      const byLabel = [...Map.groupBy(group, (index) => labels![index]!)];
      if (byLabel.some(([label, { length }]) => length === left[label])) continue;
      for (const [label, { length }] of byLabel) left[label]! -= length;
    }
    held.push(...group);
  }
  return held;
}

function partOf(split: Split, count: number, placeOf: (index: number) => number): Split {
  const { labels, isText } = split;
  return {
    count,
    labels: labels && integersOf(firstRows(count), (index) => labels[placeOf(index)]!),
    ...(isText && { isText }),
    read: (index, into, offset, draw) => split.read(placeOf(index), into, offset, draw),
    ...(split.readTargets && {
      readTargets: (index, into, offset, draw) => split.readTargets!(placeOf(index), into, offset, draw),
    }),
  };
}
