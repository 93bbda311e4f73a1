import { isAscii, isUtf8 } from 'node:buffer';
import { basename } from 'node:path';
import { Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { detectEncoding, ENCODING_HEAD_BYTES, type TextEncoding } from '../../../src/support/decode-text.ts';
import { countProgress } from '../../../src/support/progress.ts';
import type { LargeFile } from '../../../src/system/disk.ts';
import { fileChunks, unreadable } from '../read-file.ts';

/** The start of a table that decides its encoding. */
const HEAD_BYTES = 2 ** 22;
/** Bytes that are undefined in Windows-1252. If they occur, the file uses some other encoding. */
const UNDEFINED_BYTES = /[\x81\x8d\x8f\x90\x9d]/;

/** Returns the encoding of a table, which Excel on Windows saves as Windows-1252. Throws DATA_CORRUPT. */
export async function tableEncoding(file: LargeFile): Promise<TextEncoding> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of fileBytes(file)) {
    chunks.push(chunk);
    size += chunk.length;
    if (size >= HEAD_BYTES) break;
  }
  const head = Buffer.concat(chunks);
  const encoding = detectEncoding(head.subarray(0, ENCODING_HEAD_BYTES));
  // The head of a longer file may end inside a character.
  const end = size < HEAD_BYTES ? size : head.findLastIndex((byte) => byte < 0x80) + 1;
  if (encoding !== 'utf-8' || isUtf8(head.subarray(0, end))) return encoding;
  if (isMostlyUtf8(head)) throw invalid(file, 'the file is UTF-8 but has invalid bytes');
  return 'windows-1252';
}

/**
 * Yields the text of a file in chunks, on demand. Removes the byte order mark and decompresses gzip.
 *
 * @param encoding by default, the form of Unicode that the file starts in
 * @throws DATA_CORRUPT
 */
export async function* fileText(file: LargeFile, encoding?: TextEncoding): AsyncGenerator<string> {
  using progress = countProgress(`reading ${basename(file.path)}`, 'byte', isGzipped(file) ? undefined : file.size);
  let followsAscii = false;
  let decoder: InstanceType<typeof TextDecoder> | null = null;
  try {
    for await (const bytes of fileBytes(file)) {
      decoder ??= new TextDecoder(encoding ?? detectEncoding(bytes.subarray(0, ENCODING_HEAD_BYTES)), { fatal: true });
      // After a whole character, ASCII needs no decoder, which is slower and returns strings of twice the size.
      const text =
        followsAscii && isAscii(bytes)
          ? Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1')
          : decoder.decode(bytes, { stream: true });
      followsAscii = decoder.encoding === 'utf-8' && bytes.at(-1)! < 0x80;
      if (encoding === 'windows-1252' && UNDEFINED_BYTES.test(text)) {
        throw invalid(file, 'the file is neither Unicode nor Windows-1252');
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

/** Whether most non-ASCII characters are valid UTF-8, which Windows-1252 would garble. */
function isMostlyUtf8(bytes: Buffer): boolean {
  const letters = bytes.toString().match(/[^\0-\x7f]/g) ?? [];
  return letters.filter((letter) => letter !== '\ufffd').length > letters.length / 2;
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
