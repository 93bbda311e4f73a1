import { type Random, seededRandom } from '../../../src/support/random.ts';
import type { Dataset, Split } from '../dataset.ts';
import { firstRows, integersOf, rowsWhere } from './row-numbers.ts';
import { countsOf } from './split-shards.ts';

/** One in this many samples of a split is held out for validation. */
export const SAMPLES_PER_VALIDATION = { train: 10, test: 2 };
/** Fewer samples measure nothing, so they stay where they are. */
const MIN_VALIDATION_SAMPLES = 16;
/** More samples would cost more training data and time than their precision is worth. */
export const MAX_VALIDATION_SAMPLES = 10_000;
/** A training window of a text is moved by up to its length, and tokens differ in length, so this many stay unused. */
const GAP_WINDOWS = 2;

export type ValidationSource = keyof typeof SAMPLES_PER_VALIDATION;

/** Returns how many of so many samples are held out for validation. */
export function validationCount(samples: number, source: ValidationSource): number {
  return Math.min(MAX_VALIDATION_SAMPLES, Math.floor(samples / SAMPLES_PER_VALIDATION[source]));
}

/**
 * Moves a part of a split to `validation`. As for the test set, that is the end of a text, or whole subjects, or else
 * random samples. Every class keeps a sample.
 */
export function withValidation(dataset: Dataset, seed: number, source: ValidationSource): Dataset {
  const split = dataset[source];
  const wanted = validationCount(split.count, source);
  if (wanted < MIN_VALIDATION_SAMPLES) return dataset;
  if (split.isText) {
    const from = split.count - wanted;
    const validation = partOf(split, wanted, (index) => from + index);
    return { ...dataset, [source]: partOf(split, from - GAP_WINDOWS, (index) => index), validation };
  }
  const held = drawGroups(split, dataset.outputShape.at(-1)!, wanted, seededRandom(seed).fork('validation'));
  if (held.length < MIN_VALIDATION_SAMPLES) return dataset;
  const isHeld = new Set(held);
  const kept = rowsWhere(firstRows(split.count), (index) => !isHeld.has(index));
  return {
    ...dataset,
    [source]: partOf(split, kept.length, (index) => kept[index]!),
    validation: partOf(split, held.length, (index) => held[index]!),
  };
}

/** Returns the samples of random subjects, one subject after the other. Whole subjects may add up to twice `wanted`. */
function drawGroups(split: Split, classes: number, wanted: number, random: Random): number[] {
  const { count, labels } = split;
  const subjects = split.subjects?.();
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
