import { pictureFormat, SUPPORTED_FORMATS } from '../data/images/image-formats.ts';
import type { Usage } from '../formats/mur/usage.ts';
import type { Disk } from '../support/disk.ts';
import { MurmurError } from '../support/errors.ts';
import { arrayFileIn, tableFilesIn } from './folder-files.ts';
import { imageRows } from './image-rows.ts';
import { numbersIn } from './new-arrays.ts';
import { imageFiles, newPictures } from './new-images.ts';
import { pixelsInArray, pixelsInIdx, pixelsInTable } from './new-pixels.ts';
import { newRows } from './new-rows.ts';
import type { NewSamples } from './new-samples.ts';
import type { PicturesInput } from './pixel-writer.ts';

type Content = 'folder' | 'picture' | 'arrays' | 'idx' | 'other';

const HEAD_BYTES = 16;

/**
 * Opens data for a network that does not write text.
 *
 * @throws DATA_MISSING, DATA_CORRUPT where they are none that this network takes, with what it does
 */
export async function openNewSamples(usage: Usage, path: string, disk: Disk): Promise<NewSamples> {
  const samples = await openAs(usage, path, disk);
  if (samples.count > 0) return samples;
  const hint = 'give at least one sample';
  throw new MurmurError({ code: 'DATA_CORRUPT', file: path, field: 'content', problem: 'holds no samples', hint });
}

async function openAs(usage: Usage, path: string, disk: Disk): Promise<NewSamples> {
  const { input } = usage.preparation;
  const content = await contentOf(path, disk);
  if (input.kind === 'pictures') return openImages(usage, input, { path, content }, disk);
  if (input.kind === 'numbers' && content === 'arrays') return numbersIn(usage, input, path, disk);
  if (input.kind === 'table' && content === 'other') return newRows(usage, input, [path], disk);
  if (input.kind === 'table' && content === 'folder') {
    const files = await tableFilesIn(path, disk);
    if (files !== null) return fromFolder(await newRows(usage, input, files, disk), path, files);
  }
  if (input.kind === 'numbers' && content === 'folder') {
    const file = await arrayFileIn(path, disk);
    if (file !== null) return fromFolder(await numbersIn(usage, input, file, disk), path, [file]);
  }
  const found = {
    folder: 'a folder',
    picture: 'a picture',
    arrays: "an array of NumPy's",
    idx: 'an IDX file',
    other: 'no array',
  };
  const hint =
    input.kind === 'table'
      ? `give a table (CSV, TSV, JSON Lines, Excel or Parquet) with ${listOf(input.columns.map(({ name }) => name))}`
      : `give an .npy file of samples of ${'shape' in input ? input.shape.join(' x ') : '?'}, or an .npz file with them`;
  throw new MurmurError({ code: 'DATA_CORRUPT', file: path, field: 'content', problem: `is ${found[content]}`, hint });
}

async function openImages(
  usage: Usage,
  input: PicturesInput,
  { path, content }: { readonly path: string; readonly content: Content },
  disk: Disk,
): Promise<NewSamples> {
  const fromTable = async (files: readonly string[]) => {
    const rows = await imageRows(files, disk);
    return rows === null ? pixelsInTable(usage, input, files, disk) : newPictures(usage, input, rows, disk);
  };
  if (content === 'arrays') return pixelsInArray(usage, input, path, disk);
  if (content === 'idx') return pixelsInIdx(input, path, disk);
  if (content === 'other') return fromTable([path]);
  const listed = await imageFiles(path, disk);
  if (listed.images.length > 0) return newPictures(usage, input, listed, disk);
  const files = await tableFilesIn(path, disk);
  if (files !== null) return fromFolder(await fromTable(files), path, files);
  const hint = `there is no ${SUPPORTED_FORMATS} file and no table in it: name an image, or a folder of them`;
  throw new MurmurError({ code: 'DATA_MISSING', field: 'PATH', path, hint });
}

/** Adds a note on which files of a folder are read. */
function fromFolder(samples: NewSamples, folder: string, files: readonly string[]): NewSamples {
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
    const hint = 'there is no such file or folder: give its path';
    throw new MurmurError({ code: 'DATA_MISSING', field: 'PATH', path, hint });
  }
  const head = file.read(0, Math.min(HEAD_BYTES, file.size));
  // Text has no zero byte, and a table may begin with the column BMI.
  if (pictureFormat(head) !== undefined && head.includes(0)) return 'picture';
  // A character for each byte: TextDecoder's latin1 is Windows-1252, which has another one for 0x93.
  const text = Array.from(head, (byte) => String.fromCharCode(byte)).join('');
  if (text.startsWith('\x93NUMPY') || (text.startsWith('PK') && /\.npz$/i.test(path))) return 'arrays';
  return (head[0] === 0 && head[1] === 0 && head.length > 3) || /idx\d[^/\\]*\.gz$/i.test(path) ? 'idx' : 'other';
}
