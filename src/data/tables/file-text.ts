import { Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { encodingOf } from '../../support/decode-text.ts';
import type { LargeFile } from '../../support/disk.ts';
import { filePieces } from '../file-pieces.ts';
import { unreadable } from './table-errors.ts';

/** Programs in the West of Europe and in America that do not save Unicode save this, or Latin-1, which is a part of it. */
const FORMER_ENCODING = 'windows-1252';

/** Bytes that this encoding has no letter for, as the decoder gives them: the text is in another one. */
const NO_LETTERS = /[\x81\x8d\x8f\x90\x9d]/;

/** Where a file turned out not to be UTF-8. */
export class NotUnicode extends Error {}

/**
 * A text file's text piece by piece, without its byte-order mark, unpacked where it is gzipped. No more is read than is asked for.
 *
 * @param former whether to read it in the encoding that programs used before Unicode
 * @throws NotUnicode, DATA_CORRUPT
 */
export async function* fileText(file: LargeFile, former: boolean): AsyncGenerator<string> {
  let decoder: InstanceType<typeof TextDecoder> | null = null;
  let last: Uint8Array = new Uint8Array(0);
  try {
    for await (const bytes of isPacked(file) ? unpacked(file) : filePieces(file)) {
      decoder ??= new TextDecoder(former ? FORMER_ENCODING : encodingOf(bytes), { fatal: true });
      last = bytes;
      const text = decoder.decode(bytes, { stream: true });
      if (former && NO_LETTERS.test(text)) throw notWestern(file);
      yield text;
    }
    if (decoder !== null) yield decoder.decode();
  } catch (error) {
    if (decoder !== null && error instanceof TypeError) throw isDamaged(last) ? damaged(file) : new NotUnicode();
    throw error;
  }
}

/** Whether bytes have more letters of UTF-8 than bytes that are none: those of another encoding have hardly any. */
function isDamaged(bytes: Uint8Array): boolean {
  const letters = new TextDecoder().decode(bytes).match(/[^\0-\x7f]/g) ?? [];
  return letters.filter((letter) => letter !== '\ufffd').length > letters.length / 2;
}

function damaged(file: LargeFile): Error {
  return unreadable(file.path, 'encoding', 'is UTF-8, with bytes in it that are not', 'save the file again as UTF-8');
}

function notWestern(file: LargeFile): Error {
  return unreadable(
    file.path,
    'encoding',
    'is neither Unicode nor that of Western languages',
    'save the file as UTF-8',
  );
}

function isPacked(file: LargeFile): boolean {
  const [first, second] = file.size < 2 ? [] : file.read(0, 2);
  return first === 0x1f && second === 0x8b;
}

async function* unpacked(file: LargeFile): AsyncGenerator<Uint8Array> {
  try {
    yield* Readable.from(filePieces(file)).pipe(createGunzip({ chunkSize: 2 ** 18 }));
  } catch (error) {
    const reason = error instanceof Error ? error.message : error;
    throw unreadable(file.path, 'gzip', `cannot be unpacked (${reason})`, 'fetch the file again from its source');
  }
}
