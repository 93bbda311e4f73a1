import type { CellFormat } from './cells.ts';
import type { RowSplitter } from './row-splitter.ts';
import type { Cells } from './table-rows.ts';

const ZERO = 0x30;
const MINUS = 0x2d;
const SPACE = 0x20;
/** The powers of ten that a double holds exactly. */
const POWERS_OF_TEN = Float64Array.from({ length: 23 }, (_, exponent) => Number(`1e${exponent}`));
/** A `Map` finds integers of up to this many digits fastest. */
const MAX_KEY_DIGITS = 9;

/** One column of the text that a splitter holds. */
export class DelimitedCells implements Cells {
  readonly #splitter: RowSplitter;
  readonly #column: number;

  constructor(splitter: RowSplitter, column: number) {
    this.#splitter = splitter;
    this.#column = column;
  }

  textAt(row: number): string {
    return this.#splitter.textAt(row, this.#column);
  }

  keyAt(row: number): string | number {
    const cell = this.#splitter.find(row, this.#column);
    if (cell < 0) return '';
    const { units, bounds } = this.#splitter;
    const start = bounds[cell]!;
    const length = bounds[cell + 1]! - start;
    if (length === 0) return '';
    if (length > MAX_KEY_DIGITS || (length > 1 && units[start] === ZERO)) return this.#splitter.sharedText(cell);
    let integer = 0;
    for (let at = start; at < start + length; at++) {
      const digit = units[at]! - ZERO;
      if (digit < 0 || digit > 9) return this.#splitter.sharedText(cell);
      integer = 10 * integer + digit;
    }
    return integer;
  }

  /** Parses only digits with an optional minus sign and decimal separator. */
  readNumbers(rows: Uint32Array, format: CellFormat, into: Float64Array): void {
    into.fill(Number.NaN);
    if (format.kind !== 'number') return;
    const splitter = this.#splitter;
    const { units, bounds } = splitter;
    const mark = format.decimal.charCodeAt(0);
    for (let index = 0; index < rows.length; index++) {
      const cell = splitter.find(rows[index]!, this.#column);
      if (cell < 0) continue;
      const end = bounds[cell + 1]!;
      let start = bounds[cell]!;
      while (start < end && units[start] === SPACE) start++;
      // Signs are often random, so a branch would be mispredicted.
      const minuses = Number(units[start] === MINUS);
      start += minuses;
      let digits = 0;
      let markAt = -1;
      let at = start;
      for (; at < end; at++) {
        const digit = units[at]! - ZERO;
        if (digit >= 0 && digit <= 9) digits = 10 * digits + digit;
        else if (digit + ZERO === mark && markAt < 0) markAt = at;
        else break;
      }
      if (at < end || end - start <= (markAt < 0 ? 0 : 1)) continue;
      const decimals = markAt < 0 ? 0 : end - markAt - 1;
      if (digits > Number.MAX_SAFE_INTEGER || decimals >= POWERS_OF_TEN.length) continue;
      // Both operands are exact, so the quotient is rounded as `Number` rounds the text (Clinger's fast path).
      into[index] = ((1 - 2 * minuses) * digits) / POWERS_OF_TEN[decimals]!;
    }
  }
}
