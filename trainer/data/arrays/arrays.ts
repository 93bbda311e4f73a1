import { MurmurError } from '../../../src/support/errors.ts';
import {
  type DataFields,
  type DataSource,
  type HoldoutOptions,
  isResumed,
  type SourceContext,
  usedSamples,
} from '../data-source.ts';
import type { Dataset, Split } from '../dataset.ts';
import { withDigest } from '../dataset-digest.ts';
import { pixelDataset } from '../images/pixel-dataset.ts';
import { describeReference, NEW_HEAD_HINT, type Reference, unknownClass } from '../reference.ts';
import { evenSample, evenSampleOf } from '../sampling/even-sample.ts';
import { holdoutSplit, SAMPLES_PER_TEST } from '../sampling/holdout.ts';
import { HASHED_SAMPLES } from '../sampling/holdout-record.ts';
import { mergeRows } from '../sampling/merge-rows.ts';
import { integersOf } from '../sampling/row-numbers.ts';
import { arrayFiles } from './array-names.ts';
import { type ArrayPair, findPairs, type Part } from './array-pairs.ts';
import { imageLayout, pixelsOf } from './array-pixels.ts';
import { type ArrayTargets, arrayTargets, sizeOf, targetsAsIn } from './array-targets.ts';
import type { NpyArray } from './npy-array.ts';
import { type NumbersPreparation, prepareNumbers, writeNumbers } from './numbers-preparation.ts';
import { outlierWarnings } from './outlier-warnings.ts';

/** The data source for samples and targets that were saved with NumPy. */
export const arrays: DataSource = {
  model: 'mlp-64',
  name: 'arrays',
  files: arrayFiles,
  inputs: ['numbers', 'images'],
  options: ['shards', 'testPath'],
  open: openArrays,
};

async function openArrays(
  fields: DataFields,
  { disk, findFiles, reference, ...holdout }: SourceContext,
): Promise<Dataset> {
  const pairs = await findPairs(disk, await findFiles());
  const { train, test, firstHeldOut, notes } =
    pairs.test === null
      ? await splitWithHoldout(pairs.train, fields, holdout)
      : {
          train: await readPart(pairs.train, 'train', fields),
          test: await readPart(pairs.test, 'test', fields),
          firstHeldOut: null,
          notes: [],
        };
  const targets =
    reference === null || reference.hasNewHead
      ? arrayTargets([train.targets, test.targets], fields)
      : sharedTargets(reference, [train, test]);
  const all = {
    notes: [...pairs.notes, ...notes].concat(targets.note ?? []),
    isHeldOut: pairs.test === null && holdout.holdsOut,
  };
  const common = reference?.preparation.input.kind;
  const layout = targets.task === 'classification' && common !== 'numbers' ? imageLayout(train.samples) : null;
  if (layout !== null && imageLayout(test.samples) !== null) {
    const pixels = (part: Part) => pixelsOf(part.samples, layout, part.rows, labelsOf(part, targets)!);
    const first = firstHeldOut === null ? undefined : pixels(firstHeldOut);
    return { ...pixelDataset(arrays.name, layout.shape, targets.classes!, pixels(train), pixels(test), first), ...all };
  }
  const input =
    reference === null ? prepareNumbers(train.samples, train.rows) : sharedScaling(reference, train.samples);
  return withDigest({
    name: arrays.name,
    task: targets.task,
    sampleShape: input.shape,
    targetSize: targets.size,
    outputShape: [targets.outputs],
    preparation: { input, outputs: targets.classes && [...targets.classes], scale: targets.scale },
    ...all,
    ...(reference?.dataset && {
      warnings: outlierWarnings(reference.dataset, input, train, !reference.hasSavedInputs && !isResumed(fields)),
    }),
    train: splitOf(train, input, targets),
    test: splitOf(test, input, targets),
    ...(firstHeldOut && { firstHeldOut: splitOf(firstHeldOut, input, targets) }),
  });
}

async function readPart(pair: ArrayPair, name: 'train' | 'test', fields: DataFields): Promise<Part> {
  const [part] = await readParts(pair, [limited(pair, name, fields, evenSample(pair.samples.shape[0]!, null))]);
  return part!;
}

async function splitWithHoldout(pair: ArrayPair, fields: DataFields, holdout: HoldoutOptions) {
  const all = holdoutSplit(pair.samples.shape[0]!, holdout);
  const [train, test, firstHeldOut] = (await readParts(pair, [
    limited(pair, 'train', fields, all.train),
    limited(pair, 'test', fields, all.test),
    all.test.subarray(0, HASHED_SAMPLES),
  ])) as [Part, Part, Part];
  const notes = holdout.holdsOut ? [`held out 1 in ${SAMPLES_PER_TEST} samples as the test set`] : [];
  return { train, test, firstHeldOut, notes };
}

/** Returns the rows of a split that `data.train` or `data.test` takes. */
function limited({ samples }: ArrayPair, name: 'train' | 'test', fields: DataFields, rows: Uint32Array): Uint32Array {
  return evenSampleOf(rows, usedSamples(name, fields[name], rows.length, samples.name));
}

/** Loads only the samples that are in one of the lists of rows. */
async function readParts(pair: ArrayPair, lists: readonly Uint32Array[]): Promise<Part[]> {
  const { rows, places } = mergeRows(lists);
  const samples = await pair.samples.read(rows);
  const targets = await pair.targets.read(rows);
  return places.map((rows) => ({ samples, targets, rows }));
}

/** Interprets targets like those of a reference. Throws DATA_CORRUPT or CONFIG_INVALID on a mismatch. */
function sharedTargets(reference: Reference, parts: readonly Part[]): ArrayTargets {
  const common = targetsAsIn(reference);
  for (const { targets, rows } of parts) {
    const isOneClass = common.task === 'classification' && sizeOf(targets) === 1;
    if (!isOneClass && sizeOf(targets) !== common.outputs) {
      const problem = `each sample has ${sizeOf(targets)} targets instead of ${common.outputs}`;
      throw formatMismatch(targets, 'targets', problem, reference);
    }
    const strange = common.task === 'classification' ? rows.find((row) => common.read(targets, row, 0) < 0) : undefined;
    if (strange !== undefined)
      throw unknownClass(reference.field, targets.file, String(targets.values[strange]), common.classes!);
  }
  return common;
}

/** Returns the scaling of a reference. Throws DATA_CORRUPT if the samples have another type or shape. */
function sharedScaling(reference: Reference, samples: NpyArray): NumbersPreparation {
  const { input } = reference.preparation;
  if (input.kind !== 'numbers')
    throw formatMismatch(samples, 'samples', 'the array does not hold 8-bit images', reference);
  const sides = samples.shape.length === 1 ? [1] : samples.shape.slice(1);
  if (sides.join() === input.shape.join()) return input;
  const problem = `each sample has the shape ${sides.join(' x ')} instead of ${input.shape.join(' x ')}`;
  throw formatMismatch(samples, 'samples', problem, reference);
}

function formatMismatch({ file }: NpyArray, field: string, problem: string, reference: Reference): MurmurError {
  const head = field === 'targets' && reference.field === 'start' ? `, or ${NEW_HEAD_HINT}` : '';
  const hint = `use the same format as ${describeReference(reference)}${head}`;
  return new MurmurError({ code: 'DATA_CORRUPT', file, field, problem, hint });
}

function labelsOf({ targets, rows }: Part, { task, read }: ArrayTargets): Int32Array | null {
  return task === 'classification' ? integersOf(rows, (row) => read(targets, row, 0)) : null;
}

function splitOf(part: Part, input: NumbersPreparation, { task, size, read }: ArrayTargets): Split {
  const { samples, targets, rows } = part;
  const width = samples.values.length / samples.shape[0]!;
  const split: Split = {
    count: rows.length,
    labels: labelsOf(part, { task, read } as ArrayTargets),
    read: (index, into, offset) =>
      writeNumbers(samples.values as ArrayLike<number>, rows[index]! * width, input, into, offset),
  };
  if (split.labels !== null) return split;
  return {
    ...split,
    readTargets(index, into, offset) {
      for (let place = 0; place < size; place++) into[offset + place] = read(targets, rows[index]!, place);
    },
  };
}
