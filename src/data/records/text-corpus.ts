import type { Disk, LargeFile } from '../../support/disk.ts';
import { MurmurError } from '../../support/errors.ts';
import { unreadable } from '../tables/table-errors.ts';
import { openRecordsAt } from './open-records.ts';
import type { RecordFile } from './records.ts';
import { stringFields, textFieldOf } from './text-field.ts';

/** The most text that is taken from one split. It is held in memory, because records cannot be read at a byte offset. */
export const MAX_CORPUS_BYTES = 2 ** 28;

/**
 * The field of a Parquet or JSON file that holds its documents.
 *
 * @param wanted the value of `data.target`
 * @throws CONFIG_INVALID if there is no such field, or if it is ambiguous
 */
export async function documentField(file: RecordFile, wanted: string | undefined): Promise<string> {
  const strings = stringFields(file);
  const field = wanted ?? (await textFieldOf(file));
  if (field !== null && strings.includes(field)) return field;
  const all = file.columns.slice(0, 40).map(({ name }) => name);
  const problem = `${file.path} has no text field called ${JSON.stringify(wanted ?? 'text')} among ${all.join(', ')}`;
  const hint =
    strings.length > 0
      ? `set data.target to the field to learn, such as ${strings[0]}, or join several into a field called "text"`
      : 'save each document as a string in a field called "text", or set data.kind=table';
  throw new MurmurError({ code: 'CONFIG_INVALID', field: 'data.target', problem, hint });
}

/**
 * One field of every record in the shards, as a UTF-8 text in which each document ends with a newline.
 *
 * @param notes receives what was skipped
 * @throws DATA_MISSING, DATA_CORRUPT
 */
export async function readCorpus(
  disk: Disk,
  shards: readonly string[],
  field: string,
  notes: string[],
): Promise<LargeFile> {
  let bytes = Buffer.alloc(2 ** 16);
  let size = 0;
  let skipped = 0;
  let isFull = false;
  for (const path of shards) {
    const file = await openRecordsAt(disk, path);
    if (!file.columns.some(({ name }) => name === field)) {
      throw unreadable(path, field, 'is missing', 'give all splits and shards the same text field');
    }
    await file.read([field], ([value], location) => {
      if (value === null || value === undefined || typeof value === 'object') skipped++;
      else if (value !== '') {
        const document = String(value).replace(/(?<!\n)$/, '\n');
        const end = size + Buffer.byteLength(document);
        isFull = end > MAX_CORPUS_BYTES;
        if (isFull) {
          notes.push(`not used: the text from ${location} of ${path} on, past the limit of ${MAX_CORPUS_BYTES} bytes`);
          return false;
        }
        if (end > bytes.length) bytes = Buffer.concat([bytes], Math.min(2 * end, MAX_CORPUS_BYTES));
        size += bytes.write(document, size);
      }
      return true;
    });
    if (isFull) break;
  }
  if (skipped > 0) notes.push(`left out: ${skipped} records without text in ${field} (${shards[0]})`);
  return { path: shards[0]!, size, read: (from, length) => bytes.subarray(from, from + length) };
}
