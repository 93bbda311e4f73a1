import { isUtf8 } from 'node:buffer';
import { detectEncoding, ENCODING_HEAD_BYTES, type TextEncoding } from '../../../src/support/decode-text.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import type { LargeFile } from '../../../src/system/disk.ts';
import type { DataLoss } from '../data-loss.ts';

const NEWLINE = 0x0a;
/** The number of bytes on each side of an invalid byte that an error message shows. */
const EXCERPT_BYTES = 16;
/** The number of leading bytes that are inspected to distinguish text from binary files. */
const HEAD_BYTES = 4096;
/** The control characters that are allowed in text: whitespace, backspace, and the escape of terminal colors. */
const CONTROLS = '\t\n\v\f\r\b\x1b';

/** The text that was found at a path. */
export interface TextFiles {
  readonly train: readonly TextFile[];
  /** Null if there is no validation split, in which case part of the training text is held out. */
  readonly heldOut: readonly TextFile[] | null;
  /**
   * The start of each split, if the text was read from records. The held-out text is the end of this part, and the
   * character vocabulary is sampled from it. Stored manifests and models depend on both.
   */
  readonly head?: Pick<TextFiles, 'train' | 'heldOut'>;
  /** Notes on what the reader guessed, for the user to check. */
  readonly notes: readonly string[];
  /** The files and the training records that are left out. The caller decides whether that is too much. */
  readonly losses: readonly DataLoss[];
  /** The records of the validation split that are left out. */
  readonly heldOutLosses: readonly DataLoss[];
}

/** A text that can be read at arbitrary byte offsets. */
export type TextPart = Pick<TextFile, 'size' | 'read'>;

export function sizeOf(parts: readonly { readonly size: number }[]): number {
  return parts.reduce((sum, { size }) => sum + size, 0);
}

/** A text file that can be read at arbitrary byte offsets. */
export class TextFile {
  readonly size: number;
  readonly path: string;
  readonly #file: LargeFile;
  readonly #encoding: TextEncoding;

  constructor(file: LargeFile) {
    this.size = file.size;
    this.path = file.path;
    this.#file = file;
    this.#encoding = detectEncoding(file.read(0, Math.min(ENCODING_HEAD_BYTES, file.size)));
  }

  /**
   * Returns the characters that start within a byte range, with line endings normalized to LF.
   *
   * @param to may be past the end of the file
   * @param strict whether invalid UTF-8 throws DATA_CORRUPT. If false, it is decoded as U+FFFD.
   */
  read(from: number, to: number, strict = false): string {
    const bytes = this.#bytes(from, to);
    if (strict && this.#encoding === 'utf-8' && !isUtf8(bytes)) throw this.#unreadable(bytes, from);
    const text = new TextDecoder(this.#encoding).decode(bytes);
    return text.includes('\r') ? text.replace(/\r\n?/g, '\n') : text;
  }

  /**
   * Whether the file starts like text. Images, executables and archives contain control characters that text does not.
   */
  isText(): boolean {
    const head = this.read(0, HEAD_BYTES);
    return !Array.from(head).some((character) => character < ' ' && !CONTROLS.includes(character));
  }

  /** Reads a byte range, adjusted to character boundaries. */
  #bytes(from: number, to: number): Uint8Array {
    const wide = this.#encoding !== 'utf-8';
    // Read four extra bytes to find the end of the last character.
    const begin = wide ? from - (from % 2) : from;
    const end = Math.min(to + 4, this.size);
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
    const around = bytes.subarray(Math.max(0, wrong - EXCERPT_BYTES), wrong + EXCERPT_BYTES);
    const excerpt = new TextDecoder('windows-1252').decode(around);
    return new MurmurError({
      code: 'DATA_CORRUPT',
      file: this.path,
      field: from === 0 ? `line ${line}` : `byte ${from + wrong}`,
      problem: `the text is not valid UTF-8 (in Windows-1252 it would be ${JSON.stringify(excerpt)})`,
      hint: `convert the file, for example with: iconv -f WINDOWS-1252 -t UTF-8 ${this.path} > NEW_FILE`,
    });
  }
}

/** Returns the length of a UTF-8 sequence from its first byte. */
function lengthOf(byte: number): number {
  if (byte < 0xc0) return 1;
  return byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : 4;
}
