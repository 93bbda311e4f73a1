import type { MurmurError } from '../../../src/support/errors.ts';
import { formatList } from '../../../src/support/format.ts';
import type { Disk } from '../../../src/system/disk.ts';
import type { FileSet } from '../discovery/file-sets.ts';
import { unreadable } from '../read-file.ts';
import type { StoredArray } from './array-file.ts';
import { type ArrayRole, arrayRole } from './array-names.ts';
import { isText, type NpyArray } from './npy-array.ts';

/** The maximum number of target values per sample. The model file stores a name or a scale for each. */
const MAX_TARGET_SIZE = 2 ** 16;

/** An array of samples and the array of their targets. */
export interface ArrayPair {
  readonly samples: StoredArray;
  readonly targets: StoredArray;
}

export interface ArrayPairs {
  readonly train: ArrayPair;
  /** Null if the data has no test arrays. */
  readonly test: ArrayPair | null;
  readonly notes: readonly string[];
}

/** One split: a pair of loaded arrays and the rows that belong to the split. */
export interface Part {
  readonly samples: NpyArray;
  readonly targets: NpyArray;
  readonly rows: Uint32Array;
}

interface NamedArray {
  readonly array: StoredArray;
  readonly role: ArrayRole;
}

/** Pairs the sample and target arrays of each split by their names. Throws DATA_CORRUPT, DATA_MISSING. */
export async function findPairs(disk: Disk, { files, folder }: FileSet): Promise<ArrayPairs> {
  const { openArrays } = await import('./array-file.ts');
  const arrays: NamedArray[] = [];
  for (const [place, path] of files) {
    const [part] = place.split(' ') as ['train' | 'test'];
    const name = path.slice(Math.max(path.lastIndexOf('/'), path.lastIndexOf('\\')) + 1).replace(/\.np[yz]$/i, '');
    for (const array of await openArrays(disk, path, name)) {
      const role = arrayRole(array.name);
      arrays.push({ array, role: { ...role, part: role.part ?? (files.size > 1 ? part : null) } });
    }
  }
  const pairOf = (...parts: ArrayRole['part'][]): ArrayPair | null => {
    for (const part of parts) {
      const of = (holds: ArrayRole['holds']) =>
        arrays.find(({ role, array }) => role.part === part && role.holds === holds && array.shape.length > 0)?.array;
      const samples = of('samples');
      const targets = of('targets');
      if (samples !== undefined && targets !== undefined) return { samples, targets };
    }
    return null;
  };
  const forTraining = pairOf('train', null);
  const heldOut = pairOf('test', 'validation');
  // If there are only test arrays, as with `data.testPath`, they are the whole data set.
  const train = forTraining ?? heldOut;
  const test = forTraining === null ? null : heldOut;
  if (train === null) throw unknown(folder, arrays);
  for (const { samples, targets } of test === null ? [train] : [train, test]) {
    if (samples.shape[0] === targets.shape[0]) continue;
    const problem = `${samples.name} has ${samples.shape[0]} samples, but ${targets.name} has ${targets.shape[0]}`;
    throw unreadable(folder, 'arrays', problem, 'save exactly one target per sample');
  }
  for (const { samples, targets } of test === null ? [train] : [train, test]) {
    samples.validate();
    targets.validate();
    if (isText(samples.type))
      throw unreadable(folder, 'arrays', `${samples.name} holds strings`, 'save the samples as numbers');
    const outputs = targets.shape.slice(1).reduce((product, side) => product * side, 1);
    if (outputs <= MAX_TARGET_SIZE) continue;
    const problem = `${targets.name} has ${outputs} values for each sample, but the limit is ${MAX_TARGET_SIZE}`;
    throw unreadable(folder, 'arrays', problem, 'save one class index for each sample, or fewer targets');
  }
  const used = new Set([train.samples, train.targets, test?.samples, test?.targets]);
  const left = arrays.filter(({ array }) => !used.has(array));
  refuseFurtherSamples(folder, train, left);
  const names = left.map(({ array }) => array.name);
  return { train, test, notes: names.length > 0 ? [`ignored arrays: ${names.join(', ')}`] : [] };
}

/** Throws DATA_CORRUPT if further labeled samples would be left out, as with `x_train_1` and `x_train_2`. */
function refuseFurtherSamples(folder: string, { samples }: ArrayPair, left: readonly NamedArray[]): void {
  const used = arrayRole(samples.name);
  const lost = left.filter(
    ({ array, role }) =>
      role.holds === 'samples' &&
      role.set !== used.set &&
      role.part !== 'test' &&
      role.part !== 'validation' &&
      array.shape.slice(1).join() === samples.shape.slice(1).join() &&
      left.some((other) => other.role.holds === 'targets' && other.role.set === role.set),
  );
  if (lost.length === 0) return;
  const others = formatList(lost.map(({ array }) => array.name));
  const problem = `only ${samples.name} would be read, but there are more labeled samples in ${others}`;
  throw unreadable(folder, 'arrays', problem, 'concatenate the arrays, or save the file without the others');
}

function unknown(folder: string, arrays: readonly NamedArray[]): MurmurError {
  const found = arrays.map(({ array: { name, shape } }) => `${name} [${shape.join(', ')}]`).slice(0, 8);
  const problem = `cannot identify the samples and targets by name (found ${found.join(', ') || 'no arrays'})`;
  return unreadable(folder, 'arrays', problem, 'name the arrays x_train, y_train, x_test and y_test, or x and y');
}
