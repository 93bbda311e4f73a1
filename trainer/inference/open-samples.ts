import { MurmurError } from '../../src/support/errors.ts';
import type { Disk } from '../../src/system/disk.ts';
import { arrays } from '../data/arrays/arrays.ts';
import { type FileSource, findFiles, findTables } from '../data/discovery/find-files.ts';
import { imageFormat, SUPPORTED_FORMATS } from '../data/images/image-formats.ts';
import { missingData, nullOnFailure } from '../data/read-file.ts';
import { requireWholeTable } from '../data/records/table-folders.ts';
import { splitsOf } from '../data/tables/table-files.ts';
import type { Usage } from '../formats/mur/usage.ts';
import { arraySamples } from './array-samples.ts';
import { imageRows } from './image-rows.ts';
import { imageFiles, imageSamples } from './image-samples.ts';
import { pixelsInArray, pixelsInIdx, pixelsInTable } from './pixel-samples.ts';
import type { ImageInput } from './pixel-writer.ts';
import type { InputSamples } from './samples.ts';
import { tableSamples } from './table-samples.ts';

type Content = 'folder' | 'image' | 'arrays' | 'idx' | 'other';

const HEAD_BYTES = 16;

/**
 * Opens a file or folder of samples for any model except a language model.
 *
 * @throws DATA_MISSING, or DATA_CORRUPT if the data do not fit the model
 */
export async function openSamples(usage: Usage, path: string, disk: Disk): Promise<InputSamples> {
  const samples = await openAs(usage, path, disk);
  if (samples.count > 0) return samples;
  const hint = 'provide at least one sample';
  throw new MurmurError({ code: 'DATA_CORRUPT', file: path, field: 'content', problem: 'found no samples', hint });
}

async function openAs(usage: Usage, path: string, disk: Disk): Promise<InputSamples> {
  const { input } = usage.preparation;
  const content = await contentOf(path, disk);
  if (input.kind === 'images') return openImages(usage, input, { path, content }, disk);
  if (input.kind === 'numbers' && content === 'arrays') return arraySamples(usage, input, path, disk);
  if (input.kind === 'table' && content === 'other') return tableSamples(usage, input, [path], disk);
  if (input.kind === 'table' && content === 'folder') {
    const files = await tableFilesIn(path, disk);
    if (files !== null) return fromFolder(await tableSamples(usage, input, files, disk), path, files);
  }
  if (input.kind === 'numbers' && content === 'folder') {
    const file = await arrayFileIn(path, disk);
    if (file !== null) return fromFolder(await arraySamples(usage, input, file, disk), path, [file]);
  }
  const found = {
    folder: 'a folder',
    image: 'an image',
    arrays: 'a NumPy array',
    idx: 'an IDX file',
    other: 'a file that is not a NumPy array',
  };
  const hint =
    input.kind === 'table'
      ? `pass a table (CSV, TSV, JSON Lines, Excel or Parquet) with ${listOf(input.columns.map(({ name }) => name))}`
      : `pass an .npy or .npz file with samples of shape ${'shape' in input ? input.shape.join(' x ') : '?'}`;
  const problem = `this model cannot read ${found[content]}`;
  throw new MurmurError({ code: 'DATA_CORRUPT', file: path, field: 'content', problem, hint });
}

async function openImages(
  usage: Usage,
  input: ImageInput,
  { path, content }: { readonly path: string; readonly content: Content },
  disk: Disk,
): Promise<InputSamples> {
  const fromTable = async (files: readonly string[]) => {
    const rows = await imageRows(files, disk);
    return rows === null ? pixelsInTable(usage, input, files, disk) : imageSamples(usage, input, rows, disk);
  };
  if (content === 'arrays') return pixelsInArray(usage, input, path, disk);
  if (content === 'idx') return pixelsInIdx(input, path, disk);
  if (content === 'other') return fromTable([path]);
  const listed = await imageFiles(path, disk);
  if (listed.images.length > 0) return imageSamples(usage, input, listed, disk);
  const files = await tableFilesIn(path, disk);
  if (files !== null) return fromFolder(await fromTable(files), path, files);
  const hint = `the folder contains no ${SUPPORTED_FORMATS} file and no table, so pass an image or a folder of images`;
  throw missingData('PATH', path, hint);
}

/** Adds a note on which files of a folder are read. */
function fromFolder(samples: InputSamples, folder: string, files: readonly string[]): InputSamples {
  const more = files.length > 1 ? ` and ${files.length - 1} more` : '';
  return { ...samples, notes: [`read from ${folder}: ${files[0]}${more}`, ...samples.notes] };
}

function listOf(names: readonly string[]): string {
  const more = names.length > 8 ? ` and ${names.length - 8} more` : '';
  return `the columns ${names.slice(0, 8).join(', ')}${more}`;
}

async function contentOf(path: string, disk: Disk): Promise<Content> {
  const file = await disk.open(path);
  if (file === null) {
    if ((await disk.list(path, 1)) !== null) return 'folder';
    const hint = 'check that the file or folder exists';
    throw missingData('PATH', path, hint);
  }
  const head = file.read(0, Math.min(HEAD_BYTES, file.size));
  // Require a zero byte, because a table that starts with the column BMI has the signature of a BMP file.
  if (imageFormat(head) !== undefined && head.includes(0)) return 'image';
  // Map each byte to one character. TextDecoder's latin1 is Windows-1252, which would remap 0x93.
  const text = Array.from(head, (byte) => String.fromCharCode(byte)).join('');
  if (text.startsWith('\x93NUMPY') || (text.startsWith('PK') && /\.npz$/i.test(path))) return 'arrays';
  return (head[0] === 0 && head[1] === 0 && head.length > 3) || /idx\d[^/\\]*\.gz$/i.test(path) ? 'idx' : 'other';
}

/**
 * Returns the files of the table in a folder: its test split, else its validation split, else all. Null if the folder
 * has no table.
 */
async function tableFilesIn(folder: string, disk: Disk): Promise<readonly string[] | null> {
  const set = await findTables(disk, folder, 'PATH', /./);
  if (set === null) return null;
  const { test, validation, train } = splitsOf(set);
  const files = [test, validation].find((files) => files.length > 0) ?? train;
  await requireWholeTable(disk, 'PATH', files);
  return files;
}

/** Returns the array file with a folder's test samples, or else its training samples. Null if there is none. */
async function arrayFileIn(folder: string, disk: Disk): Promise<string | null> {
  const search = { sources: [arrays as FileSource], others: [], field: 'PATH' };
  const found = await nullOnFailure(findFiles(disk, folder, search), 'DATA_MISSING');
  return found && (found.files.get('test') ?? found.files.get('train')!);
}
