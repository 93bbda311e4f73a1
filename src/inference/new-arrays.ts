import { basename, dirname, join } from 'node:path';
import { openArrays, type StoredArray } from '../data/arrays/array-file.ts';
import { arrayRole } from '../data/arrays/array-names.ts';
import { targetsAsIn } from '../data/arrays/array-targets.ts';
import type { NpyArray } from '../data/arrays/npy-array.ts';
import { type NumbersPreparation, writeNumbers } from '../data/arrays/numbers-preparation.ts';
import type { Usage } from '../formats/mur/usage.ts';
import type { Disk } from '../support/disk.ts';
import { MurmurError } from '../support/errors.ts';
import { arrayWarnings } from './array-warnings.ts';
import type { NewSamples } from './new-samples.ts';

/** Of a file with several, those that a network has not learned from come first. */
const PARTS = ['test', 'validation', null, 'train'] as const;

const NPY_NAME = /\.npy$/i;
const MAX_SIBLINGS = 10_000;

interface NewArray {
  readonly samples: NpyArray;
  /** What is right of each, where the file says so. */
  readonly targets: NpyArray | null;
  readonly notes: readonly string[];
}

/** Numbers in an array of NumPy's. */
export async function numbersIn(
  usage: Usage,
  input: NumbersPreparation,
  path: string,
  disk: Disk,
): Promise<NewSamples> {
  const { samples, targets, notes } = await openNewArray(path, disk, input.shape);
  const size = sizeOf(input.shape);
  const { shape, values } = samples;
  if (sizeOf(shape.slice(1)) !== size) {
    const problem = `are ${shape.slice(1).join(' x ') || 'single numbers'}, and the network takes ${input.shape.join(' x ')}`;
    throw unfit(path, 'samples', problem, 'give an array whose first side counts the samples');
  }
  return {
    count: shape[0]!,
    name: (index) => `${index + 1}`,
    read(index, into, offset) {
      writeNumbers(values as ArrayLike<number>, index * size, input, into, offset);
      return true;
    },
    right: rightInArray(targets, usage),
    notes,
    warnings: arrayWarnings(path, values as ArrayLike<number>, input),
  };
}

/** The samples of a file, with what is right of them. A single one may lack the side that counts them. */
export async function openNewArray(path: string, disk: Disk, sampleShape: readonly number[]): Promise<NewArray> {
  const all = (await openArrays(disk, path, stemOf(path))).map((array) => ({
    array,
    role: arrayRole(array.name),
  }));
  const samples = all.filter(({ role }) => all.length === 1 || role.holds !== 'targets');
  const [chosen] = PARTS.flatMap((part) => samples.filter(({ role }) => role.part === part));
  if (chosen === undefined) throw unfit(path, 'arrays', 'are none', 'save the samples with numpy.save');
  const read = async ({ array }: { readonly array: StoredArray }) => array.read(array.shape[0] ?? 0);
  const found = await read(chosen);
  if (typeof found.values[0] === 'string') throw unfit(path, chosen.array.name, 'has texts', 'give numbers');
  const { shape } = found;
  const isSingle = shape[0] !== 1 && sizeOf(shape) === sizeOf(sampleShape);
  const inFile = all.find(({ role }) => role.holds === 'targets' && role.part === chosen.role.part);
  const targets = inFile === chosen ? null : (inFile?.array ?? (await targetsBeside(path, disk)));
  const count = isSingle ? 1 : shape[0];
  const matches = targets !== null && (isSingle || targets.shape[0] === count);
  const others = samples.filter((each) => each !== chosen).map(({ array }) => array.name);
  return {
    samples: isSingle ? { ...found, shape: [1, ...shape] } : found,
    targets: matches ? await read({ array: targets }) : null,
    notes: [
      ...(others.length > 0 ? [`of ${path} these are looked at: ${chosen.array.name}, not ${others.join(', ')}`] : []),
      ...(targets === null || matches
        ? []
        : [`not scored: ${targets.name} has ${targets.shape[0] ?? 1} targets for ${count} samples`]),
    ],
  };
}

/** The targets that belong to an `.npy` file by their name, as `y_test.npy` does to `x_test.npy`. Null where there are none. */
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

/** What an array says is right of each sample, where it says the same as the network. */
export function rightInArray(targets: NpyArray | null, usage: Usage): NewSamples['right'] {
  const isClass = usage.task === 'classification';
  const { size, read } = targetsAsIn(usage);
  if (targets === null || (!isClass && sizeOf(targets.shape.slice(1)) !== size)) return () => null;
  return (index) => {
    const right = Array.from({ length: size }, (_, place) => read(targets, index, place));
    return (isClass && right[0]! < 0) || !right.every(Number.isFinite) ? null : right;
  };
}

function sizeOf(shape: readonly number[]): number {
  return shape.reduce((product, side) => product * side, 1);
}

function unfit(file: string, field: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'DATA_CORRUPT', file, field, problem, hint });
}
