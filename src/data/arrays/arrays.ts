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

/** Arrays that NumPy saved, of samples and of what is right of each. */
export const arrays: DataSource = {
  model: 'mlp-64',
  name: 'arrays',
  files: arrayFiles,
  options: ['shards', 'testPath'],
  open: openArrays,
};

/** Some samples of two arrays that have been read. */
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
    train: splitOf(train, input, targets),
    test: splitOf(test, input, targets),
  });
}

async function readPart(pair: ArrayPair, name: 'train' | 'test', fields: DataFields): Promise<Part> {
  const count = usedSamples(name, fields[name], pair.samples.shape[0]!, pair.samples.name);
  const [samples, targets] = [await pair.samples.read(count), await pair.targets.read(count)];
  return { samples, targets, rows: Uint32Array.from({ length: count }, (_, row) => row) };
}

async function dealtParts(pair: ArrayPair, fields: DataFields, dealing: Dealing) {
  const dealt = dealSamples(pair.samples.shape[0]!, dealing, fields);
  for (const name of ['train', 'test'] as const) usedSamples(name, fields[name], dealt[name].length, pair.samples.name);
  const count = Math.max(dealt.train.at(-1) ?? 0, dealt.test.at(-1) ?? 0) + 1;
  const [samples, targets] = [await pair.samples.read(count), await pair.targets.read(count)];
  const [train, test] = [dealt.train, dealt.test].map((rows) => ({ samples, targets, rows }));
  return {
    train: train!,
    test: test!,
    notes: dealing.holdsOut ? [`held out to test on: one sample in ${SAMPLES_PER_TEST}`] : [],
  };
}

/** What there is to learn as the samples say that all peers have. Throws where these say something else. */
function commonTargets(shared: Dataset, { targets, rows }: Part): ArrayTargets {
  const common = targetsAsIn({ task: shared.task, preparation: shared.preparation! });
  if (common.task !== 'classification') {
    if (sizeOf(targets) === common.size) return common;
    throw unlike(targets, 'targets', `are ${sizeOf(targets)} for each sample, and not ${common.size}`);
  }
  const strange = rows.find((row) => common.read(targets, row, 0) < 0);
  if (strange === undefined) return common;
  throw unknownClass('data.testPath', targets.file, String(targets.values[strange]), common.classes!);
}

/** How samples are scaled as those are that all peers have. Throws where they are something else. */
function numbersAsIn({ preparation }: Dataset, samples: NpyArray): NumbersPreparation {
  const { input } = preparation!;
  if (input.kind !== 'numbers') throw unlike(samples, 'samples', 'are no pictures in bytes');
  const sides = samples.shape.length === 1 ? [1] : samples.shape.slice(1);
  if (sides.join() === input.shape.join()) return input;
  throw unlike(samples, 'samples', `have ${sides.join(' x ')} numbers each, and not ${input.shape.join(' x ')}`);
}

function unlike({ file }: NpyArray, field: string, problem: string): MurmurError {
  const hint = 'write them as in the file that all peers have';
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
