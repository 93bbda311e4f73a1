import { Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { detectEncoding } from '../../../src/support/decode-text.ts';
import type { LargeFile } from '../../../src/system/disk.ts';
import { fileChunks, unreadable } from '../read-file.ts';

/** The usual legacy encoding in Western Europe and the Americas. It is a superset of Latin-1. */
const LEGACY_ENCODING = 'windows-1252';

/** Bytes that are undefined in Windows-1252. If they occur, the file uses some other encoding. */
const UNDEFINED_BYTES = /[\x81\x8d\x8f\x90\x9d]/;

/** Thrown if a file is not valid Unicode, so that the caller can retry with the legacy encoding. */
export class NotUnicode extends Error {}

/**
 * Yields the text of a file in chunks, on demand. Removes the byte order mark and decompresses gzip.
 *
 * @param legacy whether to decode the file as Windows-1252
 * @throws NotUnicode, DATA_CORRUPT
 */
export async function* fileText(file: LargeFile, legacy: boolean): AsyncGenerator<string> {
  let decoder: InstanceType<typeof TextDecoder> | null = null;
  let last: Uint8Array = new Uint8Array(0);
  try {
    for await (const bytes of isGzipped(file) ? gunzipped(file) : fileChunks(file)) {
      decoder ??= new TextDecoder(legacy ? LEGACY_ENCODING : detectEncoding(bytes), { fatal: true });
      last = bytes;
      const text = decoder.decode(bytes, { stream: true });
      if (legacy && UNDEFINED_BYTES.test(text)) throw unknownEncoding(file);
      yield text;
    }
    if (decoder !== null) yield decoder.decode();
  } catch (error) {
    if (decoder !== null && error instanceof TypeError) throw isDamaged(last) ? damaged(file) : new NotUnicode();
    throw error;
  }
}

/** Whether most non-ASCII characters are valid UTF-8. If so, the file is damaged UTF-8 and not another encoding. */
function isDamaged(bytes: Uint8Array): boolean {
  const letters = new TextDecoder().decode(bytes).match(/[^\0-\x7f]/g) ?? [];
  return letters.filter((letter) => letter !== '\ufffd').length > letters.length / 2;
}

function damaged(file: LargeFile): Error {
  return unreadable(file.path, 'encoding', 'the file is UTF-8 but has invalid bytes', 'save it again as UTF-8');
}

function unknownEncoding(file: LargeFile): Error {
  return unreadable(file.path, 'encoding', 'the file is neither Unicode nor Windows-1252', 'save it as UTF-8');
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
