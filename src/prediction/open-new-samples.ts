import type { Usage } from '../container/usage.ts';
import { pictureFormat } from '../datasets/pictures/decode.ts';
import type { Disk } from '../support/disk.ts';
import { MurmurError } from '../support/errors.ts';
import { numbersIn } from './new-arrays.ts';
import { newPictures } from './new-pictures.ts';
import { pixelsInArray, pixelsInIdx, pixelsInTable } from './new-pixels.ts';
import { newRows } from './new-rows.ts';
import type { NewSamples } from './new-samples.ts';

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
  if (input.kind === 'pictures') {
    if (content === 'folder' || content === 'picture') return newPictures(usage, input, path, disk);
    if (content === 'arrays') return pixelsInArray(usage, input, path, disk);
    return content === 'idx' ? pixelsInIdx(input, path, disk) : pixelsInTable(usage, input, path, disk);
  }
  if (input.kind === 'numbers' && content === 'arrays') return numbersIn(usage, input, path, disk);
  if (input.kind === 'table' && content === 'other') return newRows(usage, input, path, disk);
  const found = {
    folder: 'a folder',
    picture: 'a picture',
    arrays: "an array of NumPy's",
    idx: 'an IDX file',
    other: 'no array',
  };
  const hint =
    input.kind === 'table'
      ? `give a table (CSV, TSV or Parquet) with ${listOf(input.columns.map(({ name }) => name))}`
      : `give an .npy file of samples of ${'shape' in input ? input.shape.join(' x ') : '?'}, or an .npz file with them`;
  throw new MurmurError({ code: 'DATA_CORRUPT', file: path, field: 'content', problem: `is ${found[content]}`, hint });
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
