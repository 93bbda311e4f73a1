import { sizeOf, type TextFiles, type TextPart } from './text-file.ts';

/** The share of the text that is used for training if there is no validation split, as in nanoGPT. */
const TRAINING_SHARE = 0.9;
/** The number of pieces that are sampled from a long text to estimate its statistics. */
const PIECES = 256;
/** A long text is scanned in pieces of this size. */
const SCANNED_BYTES = 2 ** 16;

/** A text that is either held in memory or, if it is too long, read on demand. */
export type Passage = string | LongPassage;

/** A byte range of several concatenated files, which is read on demand. */
export class LongPassage implements TextPart {
  readonly size: number;
  readonly #files: readonly TextPart[];
  readonly #from: number;

  constructor(files: readonly TextPart[], from: number, to: number) {
    this.#files = files;
    this.#from = from;
    this.size = to - from;
  }

  /** Returns the whole characters between two byte offsets. See `TextFile.read` for `strict`. */
  read(from: number, to: number, strict = false): string {
    const first = this.#from + from;
    const last = this.#from + Math.min(to, this.size);
    let text = '';
    let start = 0;
    for (const file of this.#files) {
      const begin = Math.max(0, first - start);
      const end = Math.min(file.size, last - start);
      // Separate files with a newline if the previous one does not end with one.
      if (begin === 0 && end > 0 && text !== '' && !text.endsWith('\n')) text += '\n';
      if (begin < end) text += file.read(begin, end, strict);
      start += file.size;
      if (start >= last) break;
    }
    return text;
  }

  /** Yields the whole text in pieces. */
  *pieces(): Generator<string> {
    for (let from = 0; from < this.size; from += SCANNED_BYTES) yield this.read(from, from + SCANNED_BYTES);
  }

  /** Yields evenly spaced pieces of `bytes` bytes each. Throws DATA_CORRUPT if a piece is not valid UTF-8. */
  *samples(bytes: number): Generator<string> {
    for (let piece = 0; piece < PIECES; piece++) {
      const from = Math.floor((piece * (this.size - bytes)) / (PIECES - 1));
      yield this.read(from, from + bytes, true);
    }
  }
}

/**
 * Returns the training text and the held-out text.
 *
 * @param maxBytes texts up to this size are read into memory
 * @param holdsOut see `HoldoutOptions`
 * @throws DATA_CORRUPT if the encoding is not supported
 */
export function passagesOf(
  { train, heldOut, head }: Pick<TextFiles, 'train' | 'heldOut' | 'head'>,
  maxBytes: number,
  holdsOut: boolean,
): [Passage, Passage] {
  if (heldOut !== null) return [wholeOf(train, maxBytes), wholeOf(heldOut, maxBytes)];
  const all = wholeOf(train, maxBytes);
  if (!holdsOut) return [all, all];
  if (typeof all === 'string') {
    const place = Math.floor(TRAINING_SHARE * all.length);
    // Do not split a surrogate pair.
    const cut = place + (all.codePointAt(place - 1)! > 0xffff ? 1 : 0);
    return [all.slice(0, cut), all.slice(cut)];
  }
  const end = sizeOf(head?.train ?? train);
  const cut = Math.floor(TRAINING_SHARE * end);
  const others = [new LongPassage(train, 0, cut), new LongPassage(train, end, all.size)];
  return [new LongPassage(others, 0, sizeOf(others)), wholeOf([new LongPassage(train, cut, end)], maxBytes)];
}

function wholeOf(files: readonly TextPart[], maxBytes: number): Passage {
  const size = sizeOf(files);
  const passage = new LongPassage(files, 0, size);
  return size > maxBytes ? passage : passage.read(0, size, true);
}
