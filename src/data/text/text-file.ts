import { isUtf8 } from 'node:buffer';
import { ENCODING_HEAD_BYTES, encodingOf, type TextEncoding } from '../../support/decode-text.ts';
import type { LargeFile } from '../../support/disk.ts';
import { MurmurError } from '../../support/errors.ts';

const NEWLINE = 0x0a;
/** To each side of a byte that is wrong. */
const TOLD_BYTES = 16;
/** By which text is told from other files. */
const HEAD_BYTES = 4096;
/** What text has beside characters to see: those of lines and pages, and of colors in a terminal. */
const CONTROLS = '\t\n\v\f\r\b\x1b';

/** A file of text that is read in parts, wherever these begin. */
export class TextFile {
  readonly size: number;
  readonly path: string;
  readonly #file: LargeFile;
  readonly #encoding: TextEncoding;

  constructor(file: LargeFile) {
    this.size = file.size;
    this.path = file.path;
    this.#file = file;
    this.#encoding = encodingOf(file.read(0, Math.min(ENCODING_HEAD_BYTES, file.size)));
  }

  /**
   * The characters that begin in a range of bytes, with line ends as `\n`.
   *
   * @param to may lie behind the end
   * @param strict throws DATA_CORRUPT where they are in no encoding known here, with how to mend it: else they give U+FFFD
   */
  read(from: number, to: number, strict = false): string {
    const bytes = this.#bytes(from, to);
    if (strict && this.#encoding === 'utf-8' && !isUtf8(bytes)) throw this.#unreadable(bytes, from);
    const text = new TextDecoder(this.#encoding).decode(bytes);
    return text.includes('\r') ? text.replace(/\r\n?/g, '\n') : text;
  }

  /** Whether it begins as text in any encoding does: pictures, programs and archives have bytes that text never has. */
  isText(): boolean {
    const head = this.read(0, HEAD_BYTES);
    return !Array.from(head).some((character) => character < ' ' && !CONTROLS.includes(character));
  }

  /** Cut where characters begin. */
  #bytes(from: number, to: number): Uint8Array {
    const wide = this.#encoding !== 'utf-8';
    // Enough to see where the character ends that the range ends in.
    const [begin, end] = [wide ? from - (from % 2) : from, Math.min(to + 4, this.size)];
    if (begin >= end) return new Uint8Array();
    const bytes = this.#file.read(begin, end - begin);
    const startOf = (at: number) => {
      let start = at;
      if (!wide) while (start < at + 3 && (bytes[start]! & 0xc0) === 0x80) start++;
      else {
        start -= start % 2;
        const high = bytes[start + (this.#encoding === 'utf-16le' ? 1 : 0)];
        if (high !== undefined && (high & 0xfc) === 0xdc) start += 2;
      }
      return start;
    };
    return bytes.subarray(from === 0 ? 0 : startOf(0), to >= this.size ? bytes.length : startOf(to - begin));
  }

  #unreadable(bytes: Uint8Array, from: number): MurmurError {
    let wrong = 0;
    let line = 1;
    for (let length = 1; wrong < bytes.length; wrong += length) {
      length = lengthOf(bytes[wrong]!);
      if (!isUtf8(bytes.subarray(wrong, wrong + length))) break;
      if (bytes[wrong] === NEWLINE) line++;
    }
    const around = bytes.subarray(Math.max(0, wrong - TOLD_BYTES), wrong + TOLD_BYTES);
    return new MurmurError({
      code: 'DATA_CORRUPT',
      file: this.path,
      field: from === 0 ? `line ${line}` : `byte ${from + wrong}`,
      problem: `is not UTF-8; as Windows-1252 it reads ${JSON.stringify(new TextDecoder('windows-1252').decode(around))}`,
      hint: `convert it: iconv -f WINDOWS-1252 -t UTF-8 ${this.path} > NEW, or from the encoding that it was saved in`,
    });
  }
}

/** Of a character in UTF-8, by its first byte. */
function lengthOf(byte: number): number {
  if (byte < 0xc0) return 1;
  return byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : 4;
}
