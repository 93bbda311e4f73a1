import type { TextFile } from './text-file.ts';
import { sizeOf, type TextFiles } from './text-files.ts';

/** The share of a text that networks train on where nothing else is held out, as in nanoGPT. */
const TRAINED_ON = 0.9;
/** So many pieces of a long text tell what all of it is like. */
const PIECES = 256;

/** Text in memory, or such as is too long for that. */
export type Passage = string | LongPassage;

/** Files one behind the other, of which parts are read as they are needed. Places count bytes. */
export class LongPassage {
  readonly size: number;
  readonly #files: readonly TextFile[];
  readonly #from: number;

  constructor(files: readonly TextFile[], from: number, to: number) {
    this.#files = files;
    this.#from = from;
    this.size = to - from;
  }

  /** What lies between two places, in whole characters. `strict` as for `TextFile`. */
  read(from: number, to: number, strict = false): string {
    const [first, last] = [this.#from + from, this.#from + Math.min(to, this.size)];
    let text = '';
    let start = 0;
    for (const file of this.#files) {
      const [begin, end] = [Math.max(0, first - start), Math.min(file.size, last - start)];
      // Files that end without a line end would run into one another.
      if (begin === 0 && end > 0 && text !== '' && !text.endsWith('\n')) text += '\n';
      if (begin < end) text += file.read(begin, end, strict);
      start += file.size;
    }
    return text;
  }

  /** Pieces of so many bytes, evenly spaced, read strictly. */
  *pieces(bytes: number): Generator<string> {
    for (let piece = 0; piece < PIECES; piece++) {
      const from = Math.floor((piece * (this.size - bytes)) / (PIECES - 1));
      yield this.read(from, from + bytes, true);
    }
  }
}

/**
 * What to train on, and what is held out.
 *
 * @param mostBytes what may be read whole
 * @throws DATA_CORRUPT where text is in no encoding known here
 */
export function passagesOf({ train, heldOut }: TextFiles, mostBytes: number): [Passage, Passage] {
  if (heldOut !== null) return [wholeOf(train, mostBytes), wholeOf(heldOut, mostBytes)];
  const all = wholeOf(train, mostBytes);
  if (typeof all === 'string') {
    const place = Math.floor(TRAINED_ON * all.length);
    // Not between the halves of a character that takes two places.
    const cut = place + (all.codePointAt(place - 1)! > 0xffff ? 1 : 0);
    return [all.slice(0, cut), all.slice(cut)];
  }
  const cut = Math.floor(TRAINED_ON * all.size);
  const rest = new LongPassage(train, cut, all.size);
  return [new LongPassage(train, 0, cut), rest.size > mostBytes ? rest : rest.read(0, rest.size, true)];
}

function wholeOf(files: readonly TextFile[], mostBytes: number): Passage {
  const size = sizeOf(files);
  const passage = new LongPassage(files, 0, size);
  return size > mostBytes ? passage : passage.read(0, size, true);
}
