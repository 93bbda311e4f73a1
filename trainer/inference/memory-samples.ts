import { MurmurError } from '../../src/support/errors.ts';
import type { Disk } from '../../src/system/disk.ts';
import type { Numbers } from '../data/arrays/npy-array.ts';
import type { TableRows } from '../data/tables/table-rows.ts';
import type { Usage } from '../formats/mur/usage.ts';
import { elementCount } from '../models/layers/layer.ts';
import { samplesOfNumbers } from './array-samples.ts';
import { type ImageLocation, imageSamples } from './image-samples.ts';
import { samplesOfPixels } from './pixel-samples.ts';
import type { InputSamples, RawSamples } from './samples.ts';
import { rowSamples } from './table-samples.ts';

/** Samples that a program passes in memory instead of in a file. They have not been validated yet. */
export type MemorySamples = readonly unknown[];

/** Used in place of a file name in errors and warnings. */
const SOURCE = 'input';
/** The number of rows in `TableRows.head`. */
const HEAD_ROWS = 100;

/** Preprocesses rows, images or numeric arrays as in training. Throws DATA_CORRUPT if they do not fit the model. */
export async function memorySamples(usage: Usage, samples: MemorySamples, disk: Disk): Promise<InputSamples> {
  const { input } = usage.preparation;
  if (input.kind === 'text') {
    const hint = 'pass the path of a text file, or call generate() to continue a prompt';
    throw unfit('content', 'a language model predicts only from files', hint);
  }
  if (samples.length === 0) return { count: 0, name: String, read: () => false, right: () => null, notes: [] };
  if (input.kind === 'table') return rowSamples(usage, input, SOURCE, tableOf(samples));
  if (input.kind === 'numbers') return samplesOfNumbers(SOURCE, numbersOf(samples, input.shape), input);
  // A Uint8Array holds an image file.
  if (isList(samples[0]) && !(samples[0] instanceof Uint8Array)) {
    const { shape } = input;
    return samplesOfPixels(input, {
      file: SOURCE,
      images: numbersOf(samples, shape),
      shape,
      right: () => null,
      notes: [],
    });
  }
  const images = Array.from(samples, imageOf);
  return imageSamples(usage, input, { images, ids: { name: 'file', values: images.map(({ path }) => path) } }, disk);
}

/** Converts row objects to a table whose columns are the union of their keys. */
function tableOf(samples: MemorySamples): TableRows {
  const records = Array.from(samples, (sample, index) => {
    if (typeof sample === 'object' && sample !== null && !isList(sample)) return new Map(Object.entries(sample));
    throw unfit(`sample ${index + 1}`, 'this model expects a table row', 'pass an object keyed by column name');
  });
  const names = [...new Set(records.flatMap((record) => [...record.keys()]))];
  const rows = records.map((record) => names.map((name) => cellOf(record.get(name))));
  return {
    names,
    headed: true,
    head: rows.slice(0, HEAD_ROWS),
    separator: null,
    notes: [],
    async read(take) {
      rows.every((cells, index) => take(cells, `row ${index + 1}`));
    },
  };
}

function cellOf(value: unknown): string {
  if (value === null || value === undefined || Number.isNaN(value)) return '';
  // Exponent notation keeps 1.234 from being read with a thousands separator.
  if (typeof value === 'number' && /^-?\d{1,3}\.\d{3}$/.test(String(value))) return value.toExponential();
  return String(value).trim();
}

function imageOf(sample: unknown, index: number): ImageLocation {
  if (typeof sample === 'string') return { folder: '', name: sample, path: sample, className: null };
  const name = `${index + 1}`;
  if (sample instanceof Uint8Array) {
    return { content: sample, folder: SOURCE, name: `sample ${name}`, path: name, className: null };
  }
  throw unfit(
    `sample ${name}`,
    'this model expects an image',
    'pass image files as paths or bytes, or all images as arrays of pixels',
  );
}

/** Checks samples of one shape, each a flat or nested array. */
function numbersOf(samples: MemorySamples, shape: readonly number[]): RawSamples {
  const size = elementCount(shape);
  const checked = Array.from(samples, (sample, index) => {
    const entries = entriesOf(sample, shape.length);
    if (entries?.length === size) return entries;
    const hint = `pass a list of samples, each an array of ${size} numbers`;
    throw unfit(`sample ${index + 1}`, `this model expects numbers of shape ${shape.join(' x ')}`, hint);
  });
  return { count: checked.length, valuesOf: (index) => checked[index]! };
}

/** Returns the numbers in an array that is nested up to `depth` times, or null if it holds anything else. */
function entriesOf(sample: unknown, depth: number): Numbers | null {
  if (sample instanceof Float32Array || sample instanceof Float64Array) return sample;
  if (!isList(sample)) return null;
  if (!Array.isArray(sample))
    return typeof sample[0] === 'number' ? new Float64Array(sample as ArrayLike<number>) : null;
  if (areNumbers(sample)) return new Float64Array(sample);
  const entries = sample.flat(depth);
  return areNumbers(entries) ? new Float64Array(entries) : null;
}

function areNumbers(entries: readonly unknown[]): entries is number[] {
  for (let at = 0; at < entries.length; at++) if (typeof entries[at] !== 'number') return false;
  return true;
}

function isList(value: unknown): value is ArrayLike<unknown> {
  return Array.isArray(value) || ArrayBuffer.isView(value);
}

function unfit(field: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'DATA_CORRUPT', file: SOURCE, field, problem, hint });
}
