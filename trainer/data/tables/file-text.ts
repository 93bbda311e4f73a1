import { basename } from 'node:path';
import { Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { detectEncoding, ENCODING_HEAD_BYTES, type TextEncoding } from '../../../src/support/decode-text.ts';
import { countProgress } from '../../../src/support/progress.ts';
import type { LargeFile } from '../../../src/system/disk.ts';
import { fileChunks, unreadable } from '../read-file.ts';

/** The start of a table that decides its encoding. */
const HEAD_BYTES = 2 ** 22;
/** What Windows-1252 makes of other encodings: bytes that it does not define, and the accents and quotes of UTF-8. */
const GARBLED = /[\x81\x8d\x8f\x90\x9d]|Ã[¡-º¼„‡‰–œŸ]|â€/;

/** Returns the encoding of a table, which Excel on Windows saves as Windows-1252. Throws DATA_CORRUPT. */
export async function tableEncoding(file: LargeFile): Promise<TextEncoding> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of fileBytes(file)) {
    chunks.push(chunk);
    size += chunk.length;
    if (size >= HEAD_BYTES) break;
  }
  // Without a last line break, an accent at the end of the file could be the start of a longer character.
  if (size < HEAD_BYTES) chunks.push(Buffer.from('\n'));
  return detectEncoding(Buffer.concat(chunks), 'windows-1252');
}

/**
 * Yields the text of a file in chunks, on demand. Removes the byte order mark and decompresses gzip.
 *
 * @param encoding by default, the form of Unicode that the file starts in
 * @throws DATA_CORRUPT
 */
export async function* fileText(file: LargeFile, encoding?: TextEncoding): AsyncGenerator<string> {
  using progress = countProgress(`reading ${basename(file.path)}`, 'byte', isGzipped(file) ? undefined : file.size);
  let decoder: InstanceType<typeof TextDecoder> | null = null;
  try {
    for await (const bytes of fileBytes(file)) {
      decoder ??= new TextDecoder(encoding ?? detectEncoding(bytes.subarray(0, ENCODING_HEAD_BYTES)), { fatal: true });
      const text = decoder.decode(bytes, { stream: true });
      if (encoding === 'windows-1252' && GARBLED.test(text)) {
        throw invalid(file, 'the file is neither valid UTF-8 nor Windows-1252');
      }
      yield text;
      progress.advance(bytes.length);
    }
    if (decoder !== null) yield decoder.decode();
  } catch (error) {
    if (decoder === null || !(error instanceof TypeError)) throw error;
    throw invalid(file, `the file has bytes that are not ${decoder.encoding.toUpperCase()}`);
  }
}

function invalid(file: LargeFile, problem: string): Error {
  return unreadable(file.path, 'encoding', problem, 'save it as UTF-8');
}

function fileBytes(file: LargeFile): Iterable<Uint8Array> | AsyncIterable<Uint8Array> {
  return isGzipped(file) ? gunzipped(file) : fileChunks(file);
}

function isGzipped(file: LargeFile): boolean {
  const [first, second] = file.size < 2 ? [] : file.read(0, 2);
  return first === 0x1f && second === 0x8b;
}

async function* gunzipped(file: LargeFile): AsyncGenerator<Uint8Array> {
  try {
    yield* Readable.from(fileChunks(file)).pipe(createGunzip({ chunkSize: 2 ** 18 }));
  } catch (error) {
    const reason = error instanceof Error ? error.message : error;
    throw unreadable(file.path, 'gzip', `the file cannot be decompressed (${reason})`, 'download or copy it again');
  }
}
