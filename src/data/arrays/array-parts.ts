import type { Disk } from '../../support/disk.ts';
import { MurmurError } from '../../support/errors.ts';
import type { FileSet } from '../discovery/file-sets.ts';
import type { StoredArray } from './array-file.ts';
import { type ArrayRole, arrayRole } from './array-names.ts';
import { isText } from './npy-array.ts';

/** Values that a model predicts for one sample. Each gets a name or a scale in the model's file. */
const MAX_TARGET_SIZE = 2 ** 16;

/** Samples and what is right of them. */
export interface ArrayPair {
  readonly samples: StoredArray;
  readonly targets: StoredArray;
}

export interface ArrayPairs {
  readonly train: ArrayPair;
  /** Null where there is one pair for both. */
  readonly test: ArrayPair | null;
  readonly notes: readonly string[];
}

/** Finds out by names what each array of a data set is for. Throws DATA_CORRUPT, DATA_MISSING. */
export async function findPairs(disk: Disk, { files, folder }: FileSet): Promise<ArrayPairs> {
  const { openArrays } = await import('./array-file.ts');
  const arrays: { array: StoredArray; role: ArrayRole }[] = [];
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
      const [samples, targets] = [of('samples'), of('targets')];
      if (samples !== undefined && targets !== undefined) return { samples, targets };
    }
    return null;
  };
  const forTraining = pairOf('train', null);
  const heldOut = pairOf('test', 'validation');
  // A lone test pair is the data set, as when `data.testPath` names it.
  const train = forTraining ?? heldOut;
  const test = forTraining === null ? null : heldOut;
  if (train === null)
    throw unknown(
      folder,
      arrays.map(({ array }) => array),
    );
  for (const { samples, targets } of test === null ? [train] : [train, test]) {
    if (samples.shape[0] === targets.shape[0]) continue;
    const problem = `${samples.name} has ${samples.shape[0]} samples and ${targets.name} ${targets.shape[0]}`;
    throw corrupt(folder, problem, 'give each sample its target');
  }
  for (const { samples, targets } of test === null ? [train] : [train, test]) {
    samples.validate();
    targets.validate();
    if (isText(samples.type)) throw corrupt(folder, `${samples.name} holds strings`, 'save the samples as numbers');
    const outputs = targets.shape.slice(1).reduce((product, side) => product * side, 1);
    if (outputs <= MAX_TARGET_SIZE) continue;
    const problem = `${targets.name} has ${outputs} values for each sample, but the limit is ${MAX_TARGET_SIZE}`;
    throw corrupt(folder, problem, 'save one class index for each sample, or fewer targets');
  }
  const used = new Set([train.samples, train.targets, test?.samples, test?.targets]);
  const left = arrays.filter(({ array }) => !used.has(array)).map(({ array }) => array.name);
  return { train, test, notes: left.length > 0 ? [`left out: ${left.join(', ')}`] : [] };
}

function unknown(folder: string, arrays: readonly StoredArray[]): MurmurError {
  const found = arrays.map(({ name, shape }) => `${name} [${shape.join(', ')}]`).slice(0, 8);
  const problem = `are ${found.join(', ') || 'none'}: nothing tells which are samples and which their targets`;
  return corrupt(folder, problem, 'call them x_train, y_train, x_test and y_test, or x and y');
}

function corrupt(file: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'DATA_CORRUPT', file, field: 'arrays', problem, hint });
}
