import type { FileConvention } from '../data-source.ts';

/** The role of an array, as inferred from its name. */
export interface ArrayRole {
  readonly holds: 'samples' | 'targets' | null;
  readonly part: 'train' | 'test' | 'validation' | null;
  /** The rest of the array's name, which identifies the data set. */
  readonly set: string;
}

const samples = new Set([
  'x',
  'xs',
  'image',
  'images',
  'img',
  'imgs',
  'data',
  'features',
  'inputs',
  'input',
  'pixels',
  'samples',
]);
const targets = new Set(['y', 'ys', 'label', 'labels', 'target', 'targets', 'class', 'classes', 'output', 'outputs']);
const parts: Readonly<Record<string, ArrayRole['part']>> = {
  train: 'train',
  training: 'train',
  test: 'test',
  testing: 'test',
  val: 'validation',
  valid: 'validation',
  validation: 'validation',
  dev: 'validation',
};

/** Infers the role from a name such as `x_train`, `Xtrain`, `train_images`, `arr_0` or `mnist-test-labels`. */
export function arrayRole(name: string): ArrayRole {
  // numpy.savez names positional arguments arr_0, arr_1 and so on. By convention, the samples come first.
  if (name === 'arr_0') return { holds: 'samples', part: null, set: '' };
  if (name === 'arr_1') return { holds: 'targets', part: null, set: '' };
  const words = name
    .replace(/^([xy])(?=t(rain|est)|val)/i, '$1_')
    .toLowerCase()
    .split(/[^a-z0-9]+/);
  const partOf = words.find((word) => word in parts);
  const isTargets = words.some((word) => targets.has(word));
  const holds = isTargets ? 'targets' : words.some((word) => samples.has(word)) ? 'samples' : null;
  const rest = words.filter((word) => !(word in parts) && !samples.has(word) && !targets.has(word));
  return { holds, part: partOf === undefined ? null : parts[partOf]!, set: rest.join('-') };
}

/** Matches one .npz file with all arrays, one .npz file per split, or one .npy file per array. */
export const arrayFiles: FileConvention = {
  description: 'NumPy arrays (.npz or .npy)',
  partOf(name) {
    const [, stem, ending] = /^(.+)\.(npz|npy)$/is.exec(name) ?? [];
    if (stem === undefined) return null;
    const { holds, part, set } = arrayRole(stem);
    const isPacked = ending!.toLowerCase() === 'npz';
    const place = part === 'train' || part === null ? 'train' : 'test';
    const rank = (isPacked ? 0 : 1) + (part === 'validation' ? 2 : 0);
    return { set, part: isPacked || holds !== 'targets' ? place : `${place} targets`, rank };
  },
  needed: { train: 'x_train.npy' },
  hint: 'use an .npz file with x_train, y_train, x_test and y_test, or a folder with these as .npy files',
};
