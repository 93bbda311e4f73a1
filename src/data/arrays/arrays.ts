import { MurmurError } from '../../support/errors.ts';
import { type DataFields, type DataSource, type Dealing, type Surroundings, usedSamples } from '../data-source.ts';
import type { Dataset, Split } from '../dataset.ts';
import { withDigest } from '../dataset-digest.ts';
import { dealSamples, SAMPLES_PER_TEST } from '../held-out-rows.ts';
import { unknownClass } from '../own-shard.ts';
import { pixelDataset } from '../pixel-dataset.ts';
import { arrayFiles } from './array-names.ts';
import { type ArrayPair, findPairs } from './array-parts.ts';
import { pictureLayout, pixelsOf } from './array-pixels.ts';
import { type ArrayTargets, arrayTargets, sizeOf, targetsAsIn } from './array-targets.ts';
import type { NpyArray } from './npy-array.ts';
import { type NumbersPreparation, prepareNumbers, writeNumbers } from './numbers-preparation.ts';
import { outlierWarnings } from './outlier-warnings.ts';

/** The data source for samples and targets that were saved with NumPy. */
export const arrays: DataSource = {
  model: 'mlp-64',
  name: 'arrays',
  files: arrayFiles,
  options: ['shards', 'testPath'],
  open: openArrays,
};

/** One split: a pair of loaded arrays and the rows that belong to the split. */
interface Part {
  readonly samples: NpyArray;
  readonly targets: NpyArray;
  readonly rows: Uint32Array;
}

async function openArrays(fields: DataFields, { disk, findFiles, shared, ...dealing }: Surroundings): Promise<Dataset> {
  const pairs = await findPairs(disk, await findFiles());
  const { train, test, notes } =
    pairs.test === null
      ? await dealtParts(pairs.train, fields, dealing)
      : {
          train: await readPart(pairs.train, 'train', fields),
          test: await readPart(pairs.test, 'test', fields),
          notes: [],
        };
  const all = { notes: [...pairs.notes, ...notes] };
  const targets =
    shared === null ? arrayTargets([train.targets, test.targets], fields.task) : commonTargets(shared, train);
  const common = shared?.preparation?.input.kind;
  const layout = targets.task === 'classification' && common !== 'numbers' ? pictureLayout(train.samples) : null;
  if (layout !== null && pictureLayout(test.samples) !== null) {
    const pixels = [train, test].map((part) => pixelsOf(part.samples, layout, part.rows, labelsOf(part, targets)!));
    return { ...pixelDataset(arrays.name, layout.shape, targets.classes!, pixels[0]!, pixels[1]!), ...all };
  }
  const input = shared === null ? prepareNumbers(train.samples, train.rows) : numbersAsIn(shared, train.samples);
  return withDigest({
    name: arrays.name,
    task: targets.task,
    sampleShape: input.shape,
    targetSize: targets.size,
    outputShape: [targets.outputs],
    preparation: { input, outputs: targets.classes && [...targets.classes], scale: targets.scale },
    ...all,
    ...(shared !== null && { warnings: outlierWarnings(shared, input, train) }),
    train: splitOf(train, input, targets),
    test: splitOf(test, input, targets),
  });
}

async function readPart(pair: ArrayPair, name: 'train' | 'test', fields: DataFields): Promise<Part> {
  const count = usedSamples(name, fields[name], pair.samples.shape[0]!, pair.samples.name);
  const samples = await pair.samples.read(count);
  const targets = await pair.targets.read(count);
  return { samples, targets, rows: Uint32Array.from({ length: count }, (_, row) => row) };
}

async function dealtParts(pair: ArrayPair, fields: DataFields, dealing: Dealing) {
  const dealt = dealSamples(pair.samples.shape[0]!, dealing, fields);
  for (const name of ['train', 'test'] as const) usedSamples(name, fields[name], dealt[name].length, pair.samples.name);
  const count = Math.max(dealt.train.at(-1) ?? 0, dealt.test.at(-1) ?? 0) + 1;
  const samples = await pair.samples.read(count);
  const targets = await pair.targets.read(count);
  return {
    train: { samples, targets, rows: dealt.train },
    test: { samples, targets, rows: dealt.test },
    notes: dealing.holdsOut ? [`held out 1 in ${SAMPLES_PER_TEST} samples as the test set`] : [],
  };
}

/**
 * Interprets private targets like those of the shared data set. Throws DATA_CORRUPT or CONFIG_INVALID on a mismatch.
 */
function commonTargets(shared: Dataset, { targets, rows }: Part): ArrayTargets {
  const common = targetsAsIn({ task: shared.task, preparation: shared.preparation! });
  if (common.task !== 'classification') {
    if (sizeOf(targets) === common.size) return common;
    throw unlike(targets, 'targets', `each sample has ${sizeOf(targets)} targets instead of ${common.size}`);
  }
  const strange = rows.find((row) => common.read(targets, row, 0) < 0);
  if (strange === undefined) return common;
  throw unknownClass('data.testPath', targets.file, String(targets.values[strange]), common.classes!);
}

/** Returns the shared data set's scaling. Throws DATA_CORRUPT if the private samples have another type or shape. */
function numbersAsIn({ preparation }: Dataset, samples: NpyArray): NumbersPreparation {
  const { input } = preparation!;
  if (input.kind !== 'numbers') throw unlike(samples, 'samples', 'the array does not hold 8-bit images');
  const sides = samples.shape.length === 1 ? [1] : samples.shape.slice(1);
  if (sides.join() === input.shape.join()) return input;
  throw unlike(
    samples,
    'samples',
    `each sample has the shape ${sides.join(' x ')} instead of ${input.shape.join(' x ')}`,
  );
}

function unlike({ file }: NpyArray, field: string, problem: string): MurmurError {
  const hint = 'use the same format as the shared file in data.testPath';
  return new MurmurError({ code: 'DATA_CORRUPT', file, field, problem, hint });
}

function labelsOf({ targets, rows }: Part, { task, read }: ArrayTargets): Int32Array | null {
  return task === 'classification' ? Int32Array.from(rows, (row) => read(targets, row, 0)) : null;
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
