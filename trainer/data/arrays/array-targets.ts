import { MurmurError } from '../../../src/support/errors.ts';
import type { TaskName } from '../../tasks/task.ts';
import type { DataFields } from '../data-source.ts';
import { lookLikeQuantities, QUANTITIES_NOTE } from '../integer-targets.ts';
import type { Preparation } from '../preparation.ts';
import type { Reference } from '../reference.ts';
import { textFinder } from '../tables/table-samples.ts';
import type { NpyArray } from './npy-array.ts';

const MAX_CLASSES = 1024;
/** The longest class name that a model file stores, in characters. */
const MAX_CLASS_NAME = 200;
/**
 * Integer targets with at most this many distinct values are classes. More values are also classes if the array has an
 * integer dtype and there are at least `SAMPLES_PER_CLASS` samples per value on average.
 */
const FEW_NUMBERS = 20;
const SAMPLES_PER_CLASS = 5;

/** How the target arrays are interpreted. */
export interface ArrayTargets {
  readonly task: TaskName;
  /** The class or label names in output order. Null for regression. */
  readonly classes: readonly string[] | null;
  /** The number of target values per sample. */
  readonly size: number;
  readonly outputs: number;
  /** The mean and standard deviation of each regression target. */
  readonly scale: NonNullable<Preparation['scale']>;
  /** Explains a guess. */
  readonly note?: string;
  /** Returns target value number `place` of a sample. */
  read(array: NpyArray, sample: number, place: number): number;
}

/**
 * Infers the task from the target arrays. Integers, strings and one-hot rows are classes, other rows of 0 and 1 are
 * multi-label targets, and anything else is regression.
 *
 * @throws DATA_CORRUPT
 */
export function arrayTargets(
  arrays: readonly NpyArray[],
  { task, isLegacy }: Pick<DataFields, 'task' | 'isLegacy'>,
): ArrayTargets {
  const [first] = arrays as [NpyArray];
  const size = sizeOf(first);
  if (task === 'regression') return regressionTargets(arrays, size);
  if (size > 1) return vectorTargets(arrays, size, task);
  const different = new Set<number | string>();
  for (const { values } of arrays) {
    for (let at = 0; at < values.length && different.size <= MAX_CLASSES; at++) different.add(values[at]!);
  }
  const isClass = [...different].every(
    (value) => typeof value === 'string' || (Number.isInteger(value) && value >= -1),
  );
  const usual = first.isFloat ? FEW_NUMBERS : Math.max(FEW_NUMBERS, first.values.length / SAMPLES_PER_CLASS);
  const most = task === 'classification' ? MAX_CLASSES : usual;
  if (!isClass || different.size > Math.min(most, MAX_CLASSES)) return regressionTargets(arrays, 1);
  if (
    task === undefined &&
    !isLegacy &&
    lookLikeQuantities([...different].filter((each) => typeof each === 'number'))
  ) {
    return { ...regressionTargets(arrays, 1), note: `target: ${QUANTITIES_NOTE}` };
  }
  if (different.size < 2)
    throw corrupt(first.file, `every sample has the same target (${[...different][0] ?? 'none'})`);
  const sorted = [...different].sort((a, b) => (typeof a === 'number' ? a - Number(b) : a < String(b) ? -1 : 1));
  const long = sorted.map(String).find((name) => name.length > MAX_CLASS_NAME);
  if (long !== undefined) {
    throw corrupt(first.file, `a class name has ${long.length} characters, but the limit is ${MAX_CLASS_NAME}`);
  }
  const places = new Map(sorted.map((value, at) => [value, at]));
  return {
    task: 'classification',
    classes: sorted.map(String),
    size: 1,
    outputs: sorted.length,
    scale: [],
    read: ({ values }, sample) => places.get(values[sample]!)!,
  };
}

/** Interprets targets with the task, classes and scale of another data set or of a trained model. */
export function targetsAsIn({ task, preparation }: Pick<Reference, 'task' | 'preparation'>): ArrayTargets {
  const { outputs: classes, scale = [] } = preparation;
  const outputs = classes?.length ?? scale.length;
  const placeOf = textFinder(classes ?? []);
  const classIn = (array: NpyArray, sample: number) =>
    sizeOf(array) > 1 ? oneHotIndex(array, sample) : placeOf(String(array.values[sample]));
  const numberIn = ({ values }: NpyArray, sample: number, place: number) => {
    const { mean, deviation } = scale[place] ?? { mean: 0, deviation: 1 };
    return (Number(values[sample * outputs + place]) - mean) / deviation;
  };
  const isClass = task === 'classification';
  return { task, classes, size: isClass ? 1 : outputs, outputs, scale, read: isClass ? classIn : numberIn };
}

/** Returns the index of the 1 in a one-hot row, or -1 if the row has none. */
function oneHotIndex(array: NpyArray, sample: number): number {
  const size = sizeOf(array);
  return (array.values as Uint8Array).subarray(sample * size, (sample + 1) * size).indexOf(1);
}

function vectorTargets(arrays: readonly NpyArray[], size: number, task?: string): ArrayTargets {
  const isBinary = arrays.every(({ values }) => areZerosAndOnes(values));
  if (!isBinary) return regressionTargets(arrays, size);
  const names = Array.from({ length: size }, (_, at) => String(at));
  const isSingle = arrays.every(({ values }) => {
    const sums = new Uint32Array(values.length / size);
    for (let at = 0; at < values.length; at++) sums[Math.floor(at / size)]! += Number(values[at]);
    return sums.every((sum) => sum === 1);
  });
  if (isSingle && task !== 'labels')
    return { task: 'classification', classes: names, size: 1, outputs: size, scale: [], read: oneHotIndex };
  const read: ArrayTargets['read'] = ({ values }, sample, place) => Number(values[sample * size + place]);
  return { task: 'labels', classes: names, size, outputs: size, scale: [], read };
}

function areZerosAndOnes(values: NpyArray['values']): boolean {
  for (let at = 0; at < values.length; at++) if (values[at] !== 0 && values[at] !== 1) return false;
  return true;
}

/**
 * Returns regression targets, standardized with the statistics of the first array, which holds the training targets.
 */
function regressionTargets(arrays: readonly NpyArray[], size: number): ArrayTargets {
  const [{ file, values }] = arrays as [NpyArray];
  const scale = Array.from({ length: size }, (_, place) => {
    let sum = 0;
    let squares = 0;
    let count = 0;
    for (let at = place; at < values.length; at += size, count++) sum += Number(values[at]);
    const mean = sum / count;
    for (let at = place; at < values.length; at += size) squares += (Number(values[at]) - mean) ** 2;
    return { mean, deviation: Math.sqrt(squares / count) || 1 };
  });
  if (scale.some(({ mean }) => !Number.isFinite(mean))) throw corrupt(file, 'some targets are not finite numbers');
  const read: ArrayTargets['read'] = ({ values }, sample, place) =>
    (Number(values[sample * size + place]) - scale[place]!.mean) / scale[place]!.deviation;
  return { task: 'regression', classes: null, size, outputs: size, scale, read };
}

export function sizeOf({ shape }: Pick<NpyArray, 'shape'>): number {
  return shape.slice(1).reduce((product, side) => product * side, 1);
}

function corrupt(file: string, problem: string): MurmurError {
  const hint = 'use integers or strings for two or more classes, or finite numbers for regression';
  return new MurmurError({ code: 'DATA_CORRUPT', file, field: 'targets', problem, hint });
}
