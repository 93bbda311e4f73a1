import { createHash } from 'node:crypto';
import { join } from 'node:path';
import type { MurmurError } from '../../../src/support/errors.ts';
import { countProgress } from '../../../src/support/progress.ts';
import type { Disk } from '../../../src/system/disk.ts';
import { type DataSource, privateDataOptions, type SampleCounts, usedSamples } from '../data-source.ts';
import { classificationFields, type Dataset, type Split } from '../dataset.ts';
import { withDigest } from '../dataset-digest.ts';
import type { FileSet } from '../discovery/file-sets.ts';
import { normalizationTables } from '../images/normalization.ts';
import { type SplitPixels, whiteLevel } from '../images/pixel-range.ts';
import { missingData } from '../read-file.ts';
import { evenSample } from '../sampling/even-sample.ts';
import { cifarMirrors } from './cifar-files.ts';
import { downloadArchive, type PublishedArchive } from './download-archive.ts';
import { corrupt } from './idx.ts';

const SIDE = 32;
const PIXELS = SIDE * SIDE;
const CHANNELS = 3;
export const IMAGE_BYTES = CHANNELS * PIXELS;

/**
 * The file layout of a CIFAR data set. Each record holds the label bytes, followed by the pixels in channels-first
 * order.
 */
export interface CifarLayout {
  readonly name: string;
  readonly classes: number;
  /** The number of label bytes per record. The last one is the target. */
  readonly labels: number;
  /** The names of the training files and of the test files, in order. */
  readonly train: readonly string[];
  readonly test: readonly string[];
  /** The published files. Their samples are in random order, so a limit takes the first ones and saves reading. */
  readonly published: PublishedArchive['members'];
  /** The maximum size of one file, which is its published size. */
  readonly maxBytes: number;
  /** The hint to show if a file is missing. */
  readonly hint: string;
}

/** Returns the data source for the binary version of a CIFAR data set. `title` is its name in messages. */
export function cifarSource(title: string, form: CifarLayout, archive: PublishedArchive): DataSource {
  const [train, test] = [form.train[0]!, form.test[0]!];
  return {
    model: 'resnet-20',
    name: form.name,
    task: 'classification',
    files: {
      description: `the .bin files of ${title}`,
      partOf(name) {
        const part = [...form.train, ...form.test].find((each) => name.toLowerCase() === `${each}.bin`);
        return part === undefined ? null : { set: '', part, rank: 0 };
      },
      needed: { [train]: `${train}.bin`, [test]: `${test}.bin` },
      hint: form.hint,
    },
    options: ['augment', ...privateDataOptions],
    shapes: () => ({ sampleShape: [SIDE, SIDE, CHANNELS], outputShape: [form.classes] }),
    fetch: (folder, components, options) =>
      downloadArchive(components, archive, folder, { mirrors: cifarMirrors, ...options }),
    open: async (counts, { disk, findFiles }) => readCifar(disk, form, await findFiles(), counts),
  };
}

/**
 * Loads a CIFAR data set (Krizhevsky, "Learning multiple layers of features from tiny images", 2009). Keeps the
 * pixels as bytes.
 */
export async function readCifar(disk: Disk, form: CifarLayout, found: FileSet, counts: SampleCounts): Promise<Dataset> {
  const train = await readBatches(disk, form, found, form.train, counts.train);
  const test = await readBatches(disk, form, found, form.test, counts.test);
  const numbers = normalizationTables(CHANNELS, whiteLevel(splitPixels(form, train), splitPixels(form, test)));
  const split = (name: keyof SampleCounts, { batches, isPublished }: Batches) => {
    const present = batches.reduce((sum, { bytes }) => sum + bytes.length / recordBytes(form), 0);
    const count = usedSamples(name, counts[name], present, found.folder);
    const files = batches.map(({ bytes }) => bytes);
    return recordSplit(files, form, evenSample(isPublished ? count : present, count), numbers);
  };
  return withDigest({
    name: form.name,
    sampleShape: [SIDE, SIDE, CHANNELS],
    ...classificationFields(form.classes),
    train: split('train', train),
    test: split('test', test),
  });
}

function recordBytes({ labels }: CifarLayout): number {
  return labels + IMAGE_BYTES;
}

interface Batch {
  readonly file: string;
  readonly bytes: Uint8Array;
}

interface Batches {
  readonly batches: readonly Batch[];
  /** Whether a limit is set, and the files are the published ones. */
  readonly isPublished: boolean;
}

/** Reads the batch files. With a limit, reads only as many published ones as it needs, and the last ones may be absent. */
async function readBatches(
  disk: Disk,
  form: CifarLayout,
  { folder, files }: FileSet,
  parts: readonly string[],
  requested: number | null,
): Promise<Batches> {
  const batches: Batch[] = [];
  let present = 0;
  let isPublished = requested !== null;
  using progress = countProgress('reading the images', 'file', parts.length);
  for (const [at, part] of parts.entries()) {
    const hasEnough = requested !== null && present >= requested;
    if (hasEnough && (isPublished || !parts.slice(at).some((later) => files.has(later)))) break;
    const file = files.get(part) ?? join(folder, `${part}.bin`);
    const bytes = await readBatch(disk, form, file);
    isPublished &&= form.published.some(
      (each) => each.name === `${part}.bin` && each.sha256 === createHash('sha256').update(bytes).digest('hex'),
    );
    batches.push({ file, bytes });
    present += bytes.length / recordBytes(form);
    progress.advance();
  }
  return { batches, isPublished };
}

function splitPixels(form: CifarLayout, { batches }: Batches): SplitPixels {
  return { file: batches[0]!.file, pixels: pixelsOf(form, batches) };
}

/** Yields the pixels of each record, without the labels. */
function* pixelsOf(form: CifarLayout, batches: readonly Batch[]): Generator<Uint8Array> {
  for (const { bytes } of batches) {
    for (let end = recordBytes(form); end <= bytes.length; end += recordBytes(form)) {
      yield bytes.subarray(end - IMAGE_BYTES, end);
    }
  }
}

async function readBatch(disk: Disk, form: CifarLayout, path: string): Promise<Uint8Array> {
  const content = await disk.read(path, form.maxBytes);
  if (content === null) throw await missing(disk, form, path);
  const record = recordBytes(form);
  if (content.length === 0 || content.length % record !== 0) {
    throw corrupt(
      path,
      'size',
      `the file has ${content.length} bytes, which is not a multiple of the record size, ${record}`,
    );
  }
  for (let at = form.labels - 1; at < content.length; at += record) {
    if (content[at]! < form.classes) continue;
    throw corrupt(
      path,
      `label ${Math.floor(at / record)}`,
      `the value is ${content[at]}, but the highest class is ${form.classes - 1}`,
    );
  }
  return content;
}

async function missing(disk: Disk, { maxBytes, hint }: CifarLayout, path: string): Promise<MurmurError> {
  const packed = await disk.read(`${path}.xz`, maxBytes);
  const unpack = `unpack ${path}.xz and the other .xz files first, for example with "xz --decompress"`;
  return missingData('data.path', path, packed ? unpack : hint);
}

/**
 * A split that concatenates the records of several files.
 * @param rows the ascending indices of the records to use
 */
function recordSplit(
  batches: readonly Uint8Array[],
  form: CifarLayout,
  rows: Uint32Array,
  tables: readonly Float32Array[],
): Split {
  const count = rows.length;
  const labels = new Int32Array(count);
  // The file index and the byte offset of each sample's pixels.
  const batchOf = new Uint8Array(count);
  const pixelsAt = new Uint32Array(count);
  let [row, sample] = [0, 0];
  batches.forEach((batch, number) => {
    for (let at = form.labels; at < batch.length && sample < count; at += recordBytes(form)) {
      if (row++ !== rows[sample]) continue;
      labels[sample] = batch[at - 1]!;
      batchOf[sample] = number;
      pixelsAt[sample++] = at;
    }
  });

  const read: Split['read'] = (index, into, offset) => {
    const pixels = batches[batchOf[index]!]!;
    for (let channel = 0; channel < CHANNELS; channel++) {
      const numbers = tables[channel]!;
      const plane = pixelsAt[index]! + channel * PIXELS;
      for (let pixel = 0, to = offset + channel; pixel < PIXELS; pixel++, to += CHANNELS) {
        into[to] = numbers[pixels[plane + pixel]!]!;
      }
    }
  };
  return { count, labels, read };
}
