import { basename, dirname, join } from 'node:path';
import { Standardizer } from '../../src/kernels/standardize.ts';
import type { Disk } from '../../src/system/disk.ts';
import { openArrays, type StoredArray } from '../data/arrays/array-file.ts';
import { arrayRole } from '../data/arrays/array-names.ts';
import { targetsAsIn } from '../data/arrays/array-targets.ts';
import type { NpyArray, Numbers } from '../data/arrays/npy-array.ts';
import type { NumbersPreparation } from '../data/arrays/numbers-preparation.ts';
import { unreadable } from '../data/read-file.ts';
import type { Usage } from '../formats/mur/usage.ts';
import { elementCount } from '../models/layers/layer.ts';
import { arrayWarnings } from './array-warnings.ts';
import { type InputSamples, type RawSamples, splitSamples } from './samples.ts';

/** The splits of an `.npz` file in order of preference: held-out data come first. */
const PARTS = ['test', 'validation', null, 'train'] as const;

const NPY_NAME = /\.npy$/i;
const MAX_SIBLINGS = 10_000;

interface SampleArray {
  readonly samples: NpyArray;
  /** The samples' targets, or null if there are none. */
  readonly targets: NpyArray | null;
  readonly notes: readonly string[];
}

/** Opens numeric samples in a NumPy file. */
export async function arraySamples(
  usage: Usage,
  input: NumbersPreparation,
  path: string,
  disk: Disk,
): Promise<InputSamples> {
  const { samples, targets, notes } = await openSampleArray(path, disk, input.shape);
  const { shape, values } = samples;
  if (elementCount(shape.slice(1)) !== elementCount(input.shape)) {
    const given = shape.length > 1 ? `has shape ${shape.slice(1).join(' x ')}` : 'is a scalar';
    const problem = `each sample ${given}, but the model expects ${input.shape.join(' x ')}`;
    throw unreadable(path, 'samples', problem, 'pass an array whose first dimension is the batch dimension');
  }
  const raw = splitSamples(values as Numbers, elementCount(input.shape));
  return { ...samplesOfNumbers(path, raw, input), right: arrayTargets(targets, usage), notes };
}

/** Returns samples without targets. Warnings name them by `source`. */
export function samplesOfNumbers(source: string, raw: RawSamples, input: NumbersPreparation): InputSamples {
  const standardizer = new Standardizer(elementCount(input.shape), input.mean, input.deviation);
  return {
    count: raw.count,
    name: (index) => `${index + 1}`,
    read(index, into, offset) {
      standardizer.write(raw.valuesOf(index), into, offset);
      return true;
    },
    right: () => null,
    notes: [],
    warnings: arrayWarnings(source, raw, input, standardizer),
  };
}

/** Reads the samples in a NumPy file and their targets. A single sample may omit the batch dimension. */
export async function openSampleArray(path: string, disk: Disk, sampleShape: readonly number[]): Promise<SampleArray> {
  const all = (await openArrays(disk, path, stemOf(path))).map((array) => ({
    array,
    role: arrayRole(array.name),
  }));
  const samples = all.filter(({ role }) => all.length === 1 || role.holds !== 'targets');
  const [chosen] = PARTS.flatMap((part) => samples.filter(({ role }) => role.part === part));
  if (chosen === undefined) throw unreadable(path, 'arrays', 'the file has no samples', 'save them with numpy.save');
  const found = await chosen.array.read();
  if (typeof found.values[0] === 'string') {
    throw unreadable(path, chosen.array.name, 'the array contains strings', 'pass a numeric array');
  }
  const { shape } = found;
  const isSingle = shape[0] !== 1 && elementCount(shape) === elementCount(sampleShape);
  const inFile = all.find(({ role }) => role.holds === 'targets' && role.part === chosen.role.part);
  const targets = inFile === chosen ? null : (inFile?.array ?? (await targetsBeside(path, disk)));
  const count = isSingle ? 1 : shape[0];
  const matches = targets !== null && (isSingle || targets.shape[0] === count);
  const others = samples.filter((each) => each !== chosen).map(({ array }) => array.name);
  return {
    samples: isSingle ? { ...found, shape: [1, ...shape] } : found,
    targets: matches ? await targets.read() : null,
    notes: [
      ...(others.length > 0 ? [`${path}: using ${chosen.array.name} and ignoring ${others.join(', ')}`] : []),
      ...(targets === null || matches
        ? []
        : [`not scored: ${targets.name} has ${targets.shape[0] ?? 1} targets for ${count} samples`]),
    ],
  };
}

/**
 * Finds the targets of an `.npy` file by name, such as `y_test.npy` for `x_test.npy`. Returns null if there are none.
 */
async function targetsBeside(path: string, disk: Disk): Promise<StoredArray | null> {
  const own = arrayRole(stemOf(path));
  if (own.holds !== 'samples' || !NPY_NAME.test(path)) return null;
  const sibling = (await disk.list(dirname(path), MAX_SIBLINGS))?.find(({ name }) => {
    const { holds, part, set } = arrayRole(stemOf(name));
    return NPY_NAME.test(name) && holds === 'targets' && part === own.part && set === own.set;
  });
  if (sibling === undefined) return null;
  const [targets] = await openArrays(disk, join(dirname(path), sibling.name), stemOf(sibling.name));
  return targets ?? null;
}

function stemOf(path: string): string {
  return basename(path).replace(/\.np[yz]$/i, '');
}

/**
 * Returns a reader of each sample's target. The reader returns null for targets that do not fit the model's outputs.
 */
export function arrayTargets(targets: NpyArray | null, usage: Usage): InputSamples['right'] {
  const isClass = usage.task === 'classification';
  const { size, read } = targetsAsIn(usage);
  if (targets === null || (!isClass && elementCount(targets.shape.slice(1)) !== size)) return () => null;
  const places = Array.from({ length: size }, (_, place) => place);
  return (index) => {
    const right = places.map((place) => read(targets, index, place));
    return (isClass && right[0]! < 0) || !right.every(Number.isFinite) ? null : right;
  };
}
