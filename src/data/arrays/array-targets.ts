import type { Usage } from '../../formats/mur/usage.ts';
import { MurmurError } from '../../support/errors.ts';
import type { TaskName } from '../../tasks/task.ts';
import type { Preparation } from '../preparation.ts';
import { textFinder } from '../tables/table-samples.ts';
import type { NpyArray } from './npy-array.ts';

const MAX_CLASSES = 1024;
/** In characters, as a model's file stores it. */
const MAX_CLASS_NAME = 200;
/** So few different whole numbers are classes. More are, where they were saved as whole numbers, and each is that of some samples. */
const FEW_NUMBERS = 20;
const SAMPLES_PER_CLASS = 5;

/** What a network learns to say of a sample. */
export interface ArrayTargets {
  readonly task: TaskName;
  /** Of classes or labels, in the order of the outputs; null where it says numbers. */
  readonly classes: readonly string[] | null;
  /** Numbers that say what is right of a sample. */
  readonly size: number;
  readonly outputs: number;
  /** What numbers are scaled by. */
  readonly scale: NonNullable<Preparation['scale']>;
  /** What is right of a sample of one of the arrays, number by number. */
  read(array: NpyArray, sample: number, place: number): number;
}

/**
 * What arrays of targets say: a class each as a whole number, a text or a row with a single 1; labels as rows of 0 and 1; or numbers.
 *
 * @param task for what the user says that they are; left out, the numbers tell
 * @throws DATA_CORRUPT
 */
export function arrayTargets(arrays: readonly NpyArray[], task?: string): ArrayTargets {
  const [first] = arrays as [NpyArray];
  const size = sizeOf(first);
  const all = arrays.flatMap(({ values }) => [values]);
  if (task === 'regression') return numbers(arrays, size);
  if (size > 1) return manyNumbers(arrays, size, task);
  const different = new Set<number | string>();
  for (const values of all) {
    for (let at = 0; at < values.length && different.size <= MAX_CLASSES; at++) different.add(values[at]!);
  }
  const isClass = [...different].every(
    (value) => typeof value === 'string' || (Number.isInteger(value) && value >= -1),
  );
  const usual = first.isFloat ? FEW_NUMBERS : Math.max(FEW_NUMBERS, first.values.length / SAMPLES_PER_CLASS);
  const most = task === 'classification' ? MAX_CLASSES : usual;
  if (!isClass || different.size > Math.min(most, MAX_CLASSES)) return numbers(arrays, 1);
  if (different.size < 2) throw corrupt(first.file, `are ${[...different][0] ?? 'none'} for all samples`);
  const sorted = [...different].sort((a, b) => (typeof a === 'number' ? a - Number(b) : a < String(b) ? -1 : 1));
  const long = sorted.map(String).find((name) => name.length > MAX_CLASS_NAME);
  if (long !== undefined) {
    throw corrupt(first.file, `include a class name of ${long.length} characters, but the limit is ${MAX_CLASS_NAME}`);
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

/** Targets that mean what they do in another data set: classes by name or as rows with a single 1, labels as rows of 0 and 1, or numbers. */
export function targetsAsIn({ task, preparation }: Usage): ArrayTargets {
  const { outputs: classes, scale = [] } = preparation;
  const outputs = classes?.length ?? scale.length;
  const placeOf = textFinder(classes ?? []);
  const classIn = (array: NpyArray, sample: number) =>
    sizeOf(array) > 1 ? singleIn(array, sample) : placeOf(String(array.values[sample]));
  const numberIn = ({ values }: NpyArray, sample: number, place: number) => {
    const { mean, deviation } = scale[place] ?? { mean: 0, deviation: 1 };
    return (Number(values[sample * outputs + place]) - mean) / deviation;
  };
  const isClass = task === 'classification';
  return { task, classes, size: isClass ? 1 : outputs, outputs, scale, read: isClass ? classIn : numberIn };
}

/** The place of the 1 in a row; -1 where there is none. */
function singleIn(array: NpyArray, sample: number): number {
  const size = sizeOf(array);
  return (array.values as Uint8Array).subarray(sample * size, (sample + 1) * size).indexOf(1);
}

function manyNumbers(arrays: readonly NpyArray[], size: number, task?: string): ArrayTargets {
  const isBinary = arrays.every(({ values }) => areZerosAndOnes(values));
  if (!isBinary) return numbers(arrays, size);
  const names = Array.from({ length: size }, (_, at) => String(at));
  const isSingle = arrays.every(({ values }) => {
    const sums = new Uint32Array(values.length / size);
    for (let at = 0; at < values.length; at++) sums[Math.floor(at / size)]! += Number(values[at]);
    return sums.every((sum) => sum === 1);
  });
  if (isSingle && task !== 'labels')
    return { task: 'classification', classes: names, size: 1, outputs: size, scale: [], read: singleIn };
  const read: ArrayTargets['read'] = ({ values }, sample, place) => Number(values[sample * size + place]);
  return { task: 'labels', classes: names, size, outputs: size, scale: [], read };
}

function areZerosAndOnes(values: NpyArray['values']): boolean {
  for (let at = 0; at < values.length; at++) if (values[at] !== 0 && values[at] !== 1) return false;
  return true;
}

/** Scaled by those to train on, which come first. */
function numbers(arrays: readonly NpyArray[], size: number): ArrayTargets {
  const [{ file, values }] = arrays as [NpyArray];
  const scale = Array.from({ length: size }, (_, place) => {
    let [sum, squares, count] = [0, 0, 0];
    for (let at = place; at < values.length; at += size, count++) sum += Number(values[at]);
    const mean = sum / count;
    for (let at = place; at < values.length; at += size) squares += (Number(values[at]) - mean) ** 2;
    return { mean, deviation: Math.sqrt(squares / count) || 1 };
  });
  if (scale.some(({ mean }) => !Number.isFinite(mean))) throw corrupt(file, 'hold what is no number');
  const read: ArrayTargets['read'] = ({ values }, sample, place) =>
    (Number(values[sample * size + place]) - scale[place]!.mean) / scale[place]!.deviation;
  return { task: 'regression', classes: null, size, outputs: size, scale, read };
}

export function sizeOf({ shape }: Pick<NpyArray, 'shape'>): number {
  return shape.slice(1).reduce((product, side) => product * side, 1);
}

function corrupt(file: string, problem: string): MurmurError {
  const hint = 'give each sample a class as a whole number or a text, or numbers to say';
  return new MurmurError({ code: 'DATA_CORRUPT', file, field: 'targets', problem, hint });
}
