import { MurmurError } from '../../src/support/errors.ts';
import type { Disk } from '../../src/system/disk.ts';
import type { NumbersPreparation } from '../data/arrays/numbers-preparation.ts';
import type { TableRows } from '../data/tables/table-rows.ts';
import type { Usage } from '../formats/mur/usage.ts';
import { elementCount } from '../models/layers/layer.ts';
import { samplesOfNumbers } from './array-samples.ts';
import { type ImageLocation, imageSamples } from './image-samples.ts';
import type { InputSamples } from './samples.ts';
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
  if (input.kind === 'numbers') return numberSamples(input, samples);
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
  throw unfit(`sample ${name}`, 'this model expects an image', "pass an image file's path or its bytes");
}

function numberSamples(input: NumbersPreparation, samples: MemorySamples): InputSamples {
  const size = elementCount(input.shape);
  const values = new Float64Array(samples.length * size);
  for (const [index, sample] of samples.entries()) {
    const entries = isList(sample) ? Array.from(sample).flat(input.shape.length) : [];
    if (entries.length !== size || entries.some((entry) => typeof entry !== 'number')) {
      const hint = `pass a list of samples, each an array of ${size} numbers`;
      throw unfit(`sample ${index + 1}`, `this model expects numbers of shape ${input.shape.join(' x ')}`, hint);
    }
    values.set(entries as number[], index * size);
  }
  return samplesOfNumbers(SOURCE, values, input);
}

function isList(value: unknown): value is ArrayLike<unknown> {
  return Array.isArray(value) || ArrayBuffer.isView(value);
}

function unfit(field: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'DATA_CORRUPT', file: SOURCE, field, problem, hint });
}
