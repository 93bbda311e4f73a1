import type { LargeFile } from '../../../src/system/disk.ts';
import { unreadable } from '../read-file.ts';
import { fileText } from '../tables/file-text.ts';
import { MAX_COLUMNS, tooWide } from '../tables/table-rows.ts';
import { isObject, type RecordColumn, type RecordFile, type ValueType } from './records.ts';

/** The longest JSON value that is parsed: one line of JSON Lines, or a whole file that holds one array. */
const MAX_JSON_CHARACTERS = 2 ** 26;
/** The keys in this many characters at the start of a file tell which kind of data it holds. */
const SCHEMA_CHARACTERS = 2 ** 22;
const RECORDS_HINT = 'write one JSON object per line, as DataFrame.to_json(path, orient="records", lines=True) does';
const IMAGE_NAME = /^(image|img|file_?name|image_(path|file))$/i;
const IMAGE_VALUE = /^(data:image\/|iVBORw0KGg|\/9j\/)|\.(png|jpe?g|webp|bmp)$/i;

interface JsonRecord {
  readonly record: Record<string, unknown>;
  readonly location: string;
  /** The number of characters that were read to get this record. */
  readonly offset: number;
}

/** Opens JSON Lines, or a JSON array of objects, gzipped or not. Throws DATA_CORRUPT. */
export async function openJson(file: LargeFile): Promise<RecordFile> {
  const read: RecordFile['read'] = async (names, visit) => {
    for await (const { record, location } of jsonRecords(file)) {
      const values = names.map((name) => (Object.hasOwn(record, name) ? record[name] : null));
      if (!visit(values, location)) return;
    }
  };
  const columns = await columnsOf(file, SCHEMA_CHARACTERS);
  return { path: file.path, columns, allColumns: () => columnsOf(file, Number.POSITIVE_INFINITY), read };
}

/** Returns the keys that occur in this many characters at the start of a file. */
async function columnsOf(file: LargeFile, characters: number): Promise<RecordColumn[]> {
  const types = new Map<string, ValueType | null>();
  let limit: number | null = null;
  for await (const { record, offset } of jsonRecords(file)) {
    limit ??= offset + characters;
    if (offset > limit) break;
    for (const [name, value] of Object.entries(record)) types.set(name, merged(types.get(name), typeOf(name, value)));
    if (types.size > MAX_COLUMNS) throw tooWide(file.path);
  }
  if (types.size === 0) throw unreadable(file.path, 'content', 'the file has no records', RECORDS_HINT);
  return [...types].map(([name, type]) => ({ name, type: type ?? 'other', classNames: null, isIndex: false }));
}

function typeOf(name: string, value: unknown): ValueType | null {
  if (value === null || value === '') return null;
  if (typeof value === 'string') return IMAGE_NAME.test(name) && IMAGE_VALUE.test(value) ? 'image' : 'string';
  if (typeof value !== 'object') return typeof value === 'number' ? 'number' : 'other';
  return 'bytes' in value && 'path' in value && !/audio|video/i.test(name) ? 'image' : 'nested';
}

/** Returns the type of a column that holds values of both types. */
function merged(first: ValueType | null | undefined, second: ValueType | null): ValueType | null {
  return (
    (['image', 'nested', 'string', 'number', 'other'] as const).find((type) => type === first || type === second) ??
    null
  );
}

async function* jsonRecords(file: LargeFile): AsyncGenerator<JsonRecord> {
  let number = 0;
  let offset = 0;
  let isFirst = true;
  for await (const line of linesOf(file)) {
    number++;
    offset += line.length + 1;
    if (line.trim() === '') continue;
    const record = parse(line);
    const location = `line ${number}`;
    if (isFirst && (!isObject(record) || isContainer(record, file))) return yield* documentRecords(file, location);
    if (!isObject(record)) throw unreadable(file.path, location, 'this is not a JSON object', 'fix or delete the line');
    isFirst = false;
    yield { record, location, offset };
  }
}

/** Whether an object wraps the records, as `{"data": [...]}` does, rather than being one. */
function isContainer(object: Record<string, unknown>, file: LargeFile): boolean {
  return /\.json(\.gz)?$/i.test(file.path) && Array.isArray(object['data']) && isObject(object['data'][0]);
}

/** Yields the records of a file that is a single JSON value. */
async function* documentRecords(file: LargeFile, firstLine: string): AsyncGenerator<JsonRecord> {
  let text = '';
  for await (const line of linesOf(file)) {
    text += `${line}\n`;
    if (text.length > MAX_JSON_CHARACTERS) throw tooLong(file);
  }
  const document = parse(text);
  if (document === undefined) throw unreadable(file.path, firstLine, 'this is not a JSON object', RECORDS_HINT);
  const records = isObject(document) ? document['data'] : document;
  if (!Array.isArray(records) || !records.every(isObject)) {
    throw unreadable(file.path, 'content', 'the JSON is not a list of records', RECORDS_HINT);
  }
  for (const [index, record] of records.entries()) yield { record, location: `record ${index + 1}`, offset: 0 };
}

async function* linesOf(file: LargeFile): AsyncGenerator<string> {
  let rest = '';
  for await (const piece of fileText(file)) {
    const lines = piece.split('\n');
    lines[0] = rest + lines[0];
    if (lines[0].length > MAX_JSON_CHARACTERS) throw tooLong(file);
    rest = lines.pop()!;
    yield* lines;
  }
  yield rest;
}

/** Returns undefined for invalid JSON. The `NaN` and `Infinity` that Python writes become null. */
function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    const strict = /NaN|Infinity/.test(text) ? withoutNonFinite(text) : text;
    return strict === text ? undefined : parse(strict);
  }
}

function withoutNonFinite(text: string): string {
  let isQuoted = false;
  return text.replace(/\\.|"|NaN|-?Infinity/g, (token) => {
    if (token === '"') isQuoted = !isQuoted;
    return isQuoted || token === '"' || token.startsWith('\\') ? token : 'null';
  });
}

function tooLong(file: LargeFile): Error {
  const problem = `a JSON value is longer than ${MAX_JSON_CHARACTERS} characters`;
  return unreadable(file.path, 'content', problem, RECORDS_HINT);
}
