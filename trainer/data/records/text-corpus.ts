import { tmpdir } from 'node:os';
import { configError } from '../../../src/support/errors.ts';
import type { ReadableBytes } from '../../../src/support/spool.ts';
import type { Disk, LargeFile } from '../../../src/system/disk.ts';
import { FileSpool } from '../../../src/system/file-spool.ts';
import type { DataLoss } from '../data-loss.ts';
import { unreadable } from '../read-file.ts';
import { openRecordsAt } from './open-records.ts';
import type { RecordFile } from './records.ts';
import { stringFields, textFieldOf } from './text-field.ts';

/** Records cannot be read by byte offset, so their text is copied. Beyond this size, the copy is a temporary file. */
const MAX_BUFFERED_BYTES = 2 ** 26;
/** See `TextFiles.head`. Stored manifests and models depend on this value. */
const HEAD_BYTES = 2 ** 28;

/** The documents of one split. */
export interface Corpus extends LargeFile {
  /** The documents that fit in the first 256 MiB. */
  readonly head: LargeFile;
  /** The records without text. */
  readonly loss: DataLoss;
}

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
  throw configError('data.target', problem, hint);
}

/**
 * Concatenates one field of every record into a UTF-8 text, in which each document ends with a newline.
 *
 * @throws DATA_MISSING, DATA_CORRUPT, or STATE_UNUSABLE if the temporary folder has no room
 */
export async function readCorpus(
  disk: Disk,
  shards: readonly string[],
  field: string,
  maxBufferedBytes = MAX_BUFFERED_BYTES,
): Promise<Corpus> {
  const text = new GrowingText(maxBufferedBytes);
  let headBytes = 0;
  let total = 0;
  let count = 0;
  const files: string[] = [];
  for (const path of shards) {
    const file = await openRecordsAt(disk, path);
    if (!file.columns.some(({ name }) => name === field)) {
      throw unreadable(path, field, 'this field is missing', 'give all splits and shards the same text field');
    }
    const earlier = count;
    await file.read([field], ([value], location) => {
      total++;
      if (value === null || value === undefined || typeof value === 'object') {
        if (count++ === earlier) files.push(`${path}, ${location}`);
      } else if (value !== '') {
        const document = String(value);
        text.append(document.endsWith('\n') ? document : `${document}\n`);
        // A huge document must not leave too short a head.
        if (text.size <= HEAD_BYTES || headBytes < HEAD_BYTES / 2) headBytes = text.size;
      }
      return true;
    });
  }
  const hint = `give each record a string in the field ${field}, or remove the records that have none`;
  const loss = { count, total, unit: 'record', reason: `without text in the field ${field}`, files, hint };
  const bytes = text.finish();
  const fileOf = (size: number): LargeFile => ({
    path: shards[0]!,
    size,
    read: (from, length) => bytes.subarray(from, from + length),
  });
  return { ...fileOf(text.size), head: fileOf(headBytes), loss };
}

/** Collects UTF-8 text in a buffer, which overflows into an anonymous temporary file. */
class GrowingText {
  size = 0;
  readonly #maxBufferedBytes: number;
  #buffer = Buffer.alloc(0);
  #buffered = 0;
  #spool: FileSpool | null = null;

  constructor(maxBufferedBytes: number) {
    this.#maxBufferedBytes = maxBufferedBytes;
  }

  append(text: string): void {
    const length = Buffer.byteLength(text);
    if (this.#buffered + length > this.#maxBufferedBytes) this.#flush();
    const end = this.#buffered + length;
    if (end > this.#buffer.length) {
      this.#buffer = Buffer.concat([this.#buffer], Math.max(end, Math.min(2 * end, this.#maxBufferedBytes)));
    }
    this.#buffered += this.#buffer.write(text, this.#buffered);
    this.size += length;
  }

  finish(): ReadableBytes {
    return this.#spool === null ? this.#buffer.subarray(0, this.#buffered) : this.#flush();
  }

  #flush(): FileSpool {
    this.#spool ??= new FileSpool(tmpdir());
    this.#spool.set(this.#buffer.subarray(0, this.#buffered), this.#spool.length);
    this.#buffered = 0;
    return this.#spool;
  }
}
