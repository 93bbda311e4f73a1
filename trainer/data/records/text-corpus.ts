import { MurmurError } from '../../../src/support/errors.ts';
import type { Disk, LargeFile } from '../../../src/system/disk.ts';
import { unreadable } from '../read-file.ts';
import { openRecordsAt } from './open-records.ts';
import type { RecordFile } from './records.ts';
import { stringFields, textFieldOf } from './text-field.ts';

/**
 * The maximum size of the text read from one split. It is held in memory, because records cannot be read by byte
 * offset.
 */
const MAX_CORPUS_BYTES = 2 ** 28;

/**
 * Returns the name of the field that holds the documents in a Parquet or JSON file.
 *
 * @param wanted the value of `data.target`
 * @throws CONFIG_INVALID if there is no such field, or if it is ambiguous
 */
export async function documentField(file: RecordFile, wanted: string | undefined): Promise<string> {
  const strings = stringFields(file);
  const field = wanted ?? (await textFieldOf(file));
  if (field !== null && strings.includes(field)) return field;
  const all = file.columns.slice(0, 40).map(({ name }) => name);
  const problem = `${file.path} has no text field called ${JSON.stringify(wanted ?? 'text')} (found ${all.join(', ')})`;
  const hint =
    strings.length > 0
      ? `set data.target to the field to train on, such as ${strings[0]}, or combine fields into one called "text"`
      : 'save each document as a string in a field called "text", or set data.kind=table';
  throw new MurmurError({ code: 'CONFIG_INVALID', field: 'data.target', problem, hint });
}

/**
 * Concatenates one field of every record into a UTF-8 text, in which each document ends with a newline.
 *
 * @param notes receives notes about skipped records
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
      throw unreadable(path, field, 'this field is missing', 'give all splits and shards the same text field');
    }
    await file.read([field], ([value], location) => {
      if (value === null || value === undefined || typeof value === 'object') skipped++;
      else if (value !== '') {
        const document = String(value).replace(/(?<!\n)$/, '\n');
        const end = size + Buffer.byteLength(document);
        isFull = end > MAX_CORPUS_BYTES;
        if (isFull) {
          notes.push(
            `stopped reading at ${location} of ${path}, because the text is limited to ${MAX_CORPUS_BYTES} bytes`,
          );
          return false;
        }
        if (end > bytes.length) bytes = Buffer.concat([bytes], Math.min(2 * end, MAX_CORPUS_BYTES));
        size += bytes.write(document, size);
      }
      return true;
    });
    if (isFull) break;
  }
  if (skipped > 0) notes.push(`skipped ${skipped} records that have no text in the field ${field} (${shards[0]})`);
  return { path: shards[0]!, size, read: (from, length) => bytes.subarray(from, from + length) };
}
