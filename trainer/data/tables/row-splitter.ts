import { grown } from './grown.ts';

const QUOTE = 0x22;
const RETURN = 0x0d;
const LINE_FEED = 0x0a;
const WHITESPACE = /\s/;
const SLOT_BITS = 12;
const FNV_PRIME = 0x01000193;
const GOLDEN_RATIO = 0x9e3779b1;

/** The cell and line delimiters of a text table. */
export interface Delimiters {
  readonly separator: string;
  readonly newline: '\n' | '\r';
}

/**
 * Finds the rows and cells of delimited text. It follows Papa Parse's rules, but only records where each cell is,
 * because creating a string for each would take most of the time. Each `split` overwrites the results of the last.
 */
export class RowSplitter {
  text = '';
  /** The code units of `text`. */
  units = new Uint16Array(0);
  /** The start and the end of each cell in `text`, without its quotes. */
  bounds = new Uint32Array(0);
  /** For each row, and for the one after the last, the position of its first cell in `bounds`. */
  firstBounds = new Uint32Array(1);
  /** For each row, and for the one after the last, the number of lines above it. */
  linesAbove = new Uint32Array(1);
  /** The number of complete rows. */
  count = 0;
  /** The offset in the text at which the next row starts. */
  end = 0;
  /** The row and text offset of the first malformed quote, if any. */
  badQuote: { readonly row: number; readonly index: number } | null = null;
  readonly #separator: number;
  readonly #newline: number;
  /** For each hash, the latest cell that `sharedText` has seen, and its text. */
  readonly #recentCells = new Int32Array(2 ** SLOT_BITS);
  readonly #recentTexts = new Array<string>(2 ** SLOT_BITS).fill('');
  #lines = 0;
  /** The end of the latest quoted cell's content. */
  #closingQuote = 0;

  constructor({ separator, newline }: Delimiters) {
    // A line such as `sep="` names no separator.
    this.#separator = (/["\ufeff]/.test(separator) ? ',' : separator).charCodeAt(0);
    this.#newline = newline.charCodeAt(0);
  }

  /** Splits a text. Unless `whole` is true, the last row may be incomplete and is left out. */
  split(text: string, whole: boolean): void {
    this.text = text;
    this.units = grown(this.units, text.length + 1);
    Buffer.from(this.units.buffer).write(text, 'utf16le');
    // This line break ends every search.
    this.units[text.length] = this.#newline;
    this.count = 0;
    this.end = 0;
    this.badQuote = null;
    this.#lines = 0;
    this.#recentCells.fill(-1);
    // A slice keeps the whole text in memory.
    this.#recentTexts.fill('');
    let hasMore = text !== '';
    while (hasMore) hasMore = this.#splitRow(whole);
  }

  widthOf(row: number): number {
    return (this.firstBounds[row + 1]! - this.firstBounds[row]!) / 2;
  }

  /** Returns the position of a cell in `bounds`, or -1 if the row is too short. */
  find(row: number, column: number): number {
    const at = this.firstBounds[row]! + 2 * column;
    return at < this.firstBounds[row + 1]! ? at : -1;
  }

  /** Returns the text of a cell, which is empty if the row is too short. */
  textAt(row: number, column: number): string {
    const at = this.find(row, column);
    return at < 0 ? '' : this.#textOf(at);
  }

  /**
   * Returns the text of the cell at a position in `bounds`. Equal cells mostly get the same string, which a `Map` has
   * to hash only once.
   */
  sharedText(cell: number): string {
    const { units, bounds } = this;
    const start = bounds[cell]!;
    const length = bounds[cell + 1]! - start;
    let hash = 0;
    for (let at = 0; at < length; at++) hash = Math.imul(hash ^ units[start + at]!, FNV_PRIME);
    const slot = Math.imul(hash, GOLDEN_RATIO) >>> (32 - SLOT_BITS);
    const other = this.#recentCells[slot]!;
    if (other >= 0 && this.#areEqual(cell, other)) return this.#recentTexts[slot]!;
    this.#recentCells[slot] = cell;
    this.#recentTexts[slot] = this.#textOf(cell);
    return this.#recentTexts[slot]!;
  }

  cellsIn(row: number): string[] {
    return Array.from({ length: this.widthOf(row) }, (_, column) => this.textAt(row, column));
  }

  #textOf(cell: number): string {
    const text = this.text.slice(this.bounds[cell], this.bounds[cell + 1]);
    return this.#isQuoted(cell) && text.includes('"') ? text.replaceAll('""', '"') : text;
  }

  #isQuoted(cell: number): boolean {
    const start = this.bounds[cell]!;
    return start > 0 && this.units[start - 1] === QUOTE;
  }

  #areEqual(cell: number, other: number): boolean {
    const { units, bounds } = this;
    const start = bounds[cell]!;
    const otherStart = bounds[other]!;
    const length = bounds[cell + 1]! - start;
    if (length !== bounds[other + 1]! - otherStart || this.#isQuoted(cell) !== this.#isQuoted(other)) return false;
    for (let at = 0; at < length; at++) if (units[start + at] !== units[otherStart + at]) return false;
    return true;
  }

  /** Splits the row at `end`. Returns whether another one follows. */
  #splitRow(whole: boolean): boolean {
    const { units } = this;
    const { length } = this.text;
    const separator = this.#separator;
    const newline = this.#newline;
    let { bounds } = this;
    let filled = this.firstBounds[this.count]!;
    let at = this.end - 1;
    do {
      let start = ++at;
      let end: number;
      let unit = units[at]!;
      if (unit === QUOTE) {
        at = this.#skipQuoted(++start, whole);
        end = this.#closingQuote;
      } else {
        while (unit !== separator && unit !== newline) unit = units[++at]!;
        end = at;
      }
      if (filled === bounds.length) bounds = this.bounds = grown(bounds, filled + 2);
      bounds[filled++] = start;
      bounds[filled++] = end;
    } while (units[at] !== newline);
    if (at === length && !whole) return false;

    // A Windows line ending leaves a carriage return in the last cell.
    const last = bounds[filled - 1]!;
    if (newline === LINE_FEED && last > bounds[filled - 2]! && units[last - 1] === RETURN) bounds[filled - 1]!--;
    this.count++;
    this.firstBounds = grown(this.firstBounds, this.count + 1);
    this.linesAbove = grown(this.linesAbove, this.count + 1);
    this.firstBounds[this.count] = filled;
    this.linesAbove[this.count] = ++this.#lines;
    this.end = Math.min(at + 1, length);
    return at < length;
  }

  /** Skips a quoted cell whose content begins at `start`. Returns the offset of the delimiter after it. */
  #skipQuoted(start: number, whole: boolean): number {
    const { units } = this;
    const { length } = this.text;
    for (let at = start; at < length; at++) {
      const unit = units[at]!;
      if (unit === this.#newline) this.#lines++;
      if (unit !== QUOTE) continue;
      this.#closingQuote = at;
      if (at + 1 === length) return length;
      if (units[++at] === QUOTE) continue;
      const delimiter = this.#delimiterAt(at);
      if (delimiter >= 0) return delimiter;
      this.badQuote ??= { row: this.count, index: start };
    }
    if (whole) this.badQuote ??= { row: this.count, index: start };
    this.#closingQuote = length;
    return length;
  }

  /** Returns the offset of the next delimiter if only whitespace precedes it, or else -1. */
  #delimiterAt(from: number): number {
    for (let at = from; at < this.text.length; at++) {
      const unit = this.units[at]!;
      if (unit === this.#separator || unit === this.#newline) return at;
      if (!WHITESPACE.test(this.text[at]!)) break;
    }
    return -1;
  }
}
