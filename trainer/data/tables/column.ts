import { categoryHash, categoryHashes } from './category-hash.ts';
import { type CellFormat, isMissing, isMissingNumber, parseCell } from './cells.ts';
import { durationText } from './durations.ts';
import { grown } from './grown.ts';

/** The maximum number of distinct values stored per column. Of further text values, only hashes are stored. */
export const MAX_DISTINCT = 4096;
/** The placeholder for all values beyond `MAX_DISTINCT`. */
const OTHERS = '\0';

/**
 * Replaces `MAX_DISTINCT` in wide tables. It is lower because a `DistinctValue` takes ten times the memory of a number.
 */
const MAX_DISTINCT_IF_WIDE = 32;

/** In a wide table, a column is stored as numbers at once if it starts with this many different measurements. */
const LEADING_MEASUREMENTS = 3;
/** A number with this many decimals is neither a code nor a category, and its decimal separator is unambiguous. */
const MEASUREMENT = /^-?\d+\.\d{4,}$/;

const NO_NUMBERS = new Float64Array(0);
const NO_HASHES = new Uint32Array(0);

/** A cell's text and its location in the file, such as "line 12". */
export interface Cell {
  readonly text: string;
  readonly place: string;
}

/** One distinct value of a column, and the location of its first occurrence. */
export interface DistinctValue extends Cell {
  /** The number of cells that have this value. */
  cells: number;
  readonly code: number;
}

/** The callbacks through which a column infers its number format and locates its rows. */
export interface ColumnContext {
  /** Infers the column's number format from the cells read so far. Returns null for a text column. */
  inferFormat(column: Column): CellFormat | null;
  /** Like `inferFormat`, but returns null unless every cell so far is an unambiguous number. */
  unambiguousFormat(column: Column): CellFormat | null;
  placeOf(row: number): string;
}

/**
 * The raw cells of one column. The type is only known once all cells are read, so the cells are stored as
 * dictionary-encoded strings. A numeric column switches to storing numbers when it has too many distinct values.
 */
export class Column {
  readonly name: string;
  /** Whether the file marks this column as a row index. */
  readonly isIndex: boolean;
  count = 0;
  /** The distinct values in order of first occurrence. */
  readonly texts: DistinctValue[] = [];
  /** The first non-numeric cell of a column that is stored as numbers. */
  stray: Cell | null = null;
  /** The number format, once the column is stored as numbers. Null while it is stored as strings. */
  format: CellFormat | null = null;
  /** The error from inferring the number format. It is thrown only if the column is used. */
  failure: unknown = null;
  /** Maps both the raw and the trimmed text of a cell to its distinct value. */
  readonly #known = new Map<string, DistinctValue>();
  readonly #context: ColumnContext;
  readonly #isCompact: boolean;
  #codes: Uint8Array | Uint16Array = new Uint8Array(0);
  #numbers = NO_NUMBERS;
  /** For each row whose text is not stored, its hash without and with regard to case. Otherwise zeros. */
  #hashes = NO_HASHES;

  constructor(name: string, context: ColumnContext, { isIndex = false, isCompact = false } = {}) {
    this.name = name;
    this.isIndex = isIndex;
    this.#context = context;
    this.#isCompact = isCompact;
  }

  append(cell: string, place: string): void {
    const value = this.format === null ? (this.#known.get(cell) ?? this.#learn(cell, place)) : null;
    if (value === null) this.#appendNumber(cell.trim(), this.format!, place);
    else this.#appendText(cell, value);
    this.count++;
  }

  /** Returns the value in a row, or null if the column is stored as numbers. */
  textAt(row: number): DistinctValue | null {
    return this.format === null ? this.texts[this.#codes[row]!]! : null;
  }

  /** The text of a row. In a column that is stored as numbers, it is the formatted number. */
  cellAt(row: number): string {
    if (this.format === null) return this.textAt(row)!.text;
    const value = this.#numbers[row]!;
    if (Number.isNaN(value)) return '';
    if (this.format.kind === 'duration') return durationText(value);
    return this.format.kind === 'date' ? new Date(value * 86_400_000).toISOString() : String(value);
  }

  /** Whether two rows have the same `cellAt`. */
  isSameIn(row: number, other: number): boolean {
    if (this.format?.kind !== 'number') return this.cellAt(row) === this.cellAt(other);
    return this.#numbers[row] === this.#numbers[other] || Object.is(this.#numbers[row], this.#numbers[other]);
  }

  placeOf(row: number): string {
    return this.#context.placeOf(row);
  }

  /** Returns the cell in `rows` whose number is furthest from `center`, or null if no cell has a number. */
  extremeCell(format: CellFormat, center: number, rows: Uint32Array): Cell | null {
    const valueAt = this.numbers(format);
    let extreme = -1;
    let greatest = -1;
    for (const row of rows) {
      const distance = Math.abs(valueAt(row) - center);
      if (!(distance > greatest)) continue;
      greatest = distance;
      extreme = row;
    }
    return extreme < 0 ? null : { text: this.cellAt(extreme), place: this.placeOf(extreme) };
  }

  /** Applies `numberFor` once to each distinct value, and returns a function that looks up the result by row. */
  codes(numberFor: (text: DistinctValue) => number): (row: number) => number {
    const values = this.texts.map(numberFor);
    const codes = this.#codes;
    return (row) => values[codes[row]!]!;
  }

  /** Returns how many of `rows` have each of `texts`. All counts are 0 if the column is stored as numbers. */
  tally(rows: Uint32Array): Uint32Array {
    const counts = new Uint32Array(this.texts.length);
    const codes = this.#codes;
    if (this.format === null) for (let at = 0; at < rows.length; at++) counts[codes[rows[at]!]!]!++;
    return counts;
  }

  /** Returns a function that gives the number in a row, or NaN if the cell is not a number. */
  numbers(format: CellFormat): (row: number) => number {
    if (this.format === null) return this.codes(({ text }) => parseCell(text, format));
    const numbers = this.#numbers;
    return (row) => numbers[row]!;
  }

  /** Returns the numbers in `rows`, without the cells that have none. */
  presentNumbers(format: CellFormat, rows: Uint32Array): Float64Array {
    const numberIn = this.numbers(format);
    const present = new Float64Array(rows.length);
    let count = 0;
    for (const row of rows) {
      const value = numberIn(row);
      if (!Number.isNaN(value)) present[count++] = value;
    }
    return present.subarray(0, count);
  }

  /** Returns a function that gives the `categoryHash` of a row's cell, or null if the cell is missing. */
  hashes(caseSensitive: boolean): (row: number) => number | null {
    const hashOf = (text: string) => (isMissing(text) ? null : categoryHash(text, caseSensitive));
    const known = this.format === null ? this.texts.map(({ text }) => hashOf(text)) : null;
    return (row) =>
      this.#hashes[2 * row + Number(caseSensitive)] ||
      (known === null ? hashOf(this.cellAt(row)) : (known[this.#codes[row]!] as number | null));
  }

  #appendText(cell: string, value: DistinctValue): void {
    value.cells++;
    if (value.code === MAX_DISTINCT) this.#storeHashes(this.count, cell.trim());
    this.#codes = grown(this.#codes, this.count + 1);
    this.#codes[this.count] = value.code;
  }

  #appendNumber(text: string, format: CellFormat, place: string): void {
    const value = parseCell(text, format);
    if (Number.isNaN(value) && !isMissingNumber(text)) this.stray ??= { text, place };
    if (needsHashes(value, format) && !isMissing(text)) this.#storeHashes(this.count, text);
    this.#numbers = grown(this.#numbers, this.count + 1);
    this.#numbers[this.count] = value;
  }

  #storeHashes(row: number, text: string): void {
    this.#hashes = grown(this.#hashes, 2 * row + 2);
    [this.#hashes[2 * row], this.#hashes[2 * row + 1]] = categoryHashes(text);
  }

  #learn(cell: string, place: string): DistinctValue | null {
    const trimmed = cell.trim();
    const known = this.#known.get(trimmed);
    if (known !== undefined) return known;
    // Placeholders have few spellings, and a hash would not show that the value is missing.
    if (this.texts.length > MAX_DISTINCT && !isMissing(trimmed)) return this.texts[MAX_DISTINCT]!;
    const isFull = this.texts.length === MAX_DISTINCT;
    if (isFull) this.format = this.#finalReading();
    else if (this.#isCompact && (this.texts.length === MAX_DISTINCT_IF_WIDE || this.#startsWithMeasurements())) {
      this.format = this.#context.unambiguousFormat(this);
    }
    if (this.format !== null) {
      this.#becomeNumbers(this.format);
      return null;
    }
    const text = { text: isFull ? OTHERS : trimmed, place, cells: 0, code: this.texts.length };
    if (text.code === 256) this.#codes = Uint16Array.from(this.#codes);
    this.texts.push(text);
    if (isFull) return this.#learn(cell, place);
    this.#known.set(trimmed, text);
    if (cell !== trimmed) this.#known.set(cell, text);
    return text;
  }

  #startsWithMeasurements(): boolean {
    const { count, texts } = this;
    return count === LEADING_MEASUREMENTS && texts.length === count && texts.some(({ text }) => MEASUREMENT.test(text));
  }

  #finalReading(): CellFormat | null {
    try {
      return this.#context.inferFormat(this);
    } catch (error) {
      this.failure = error;
      return null;
    }
  }

  #becomeNumbers(format: CellFormat): void {
    const numbers = this.texts.map(({ text }) => parseCell(text, format));
    this.stray = this.texts.find((value) => Number.isNaN(numbers[value.code]) && !isMissingNumber(value.text)) ?? null;
    this.#numbers = new Float64Array(this.#codes.length);
    for (let row = 0; row < this.count; row++) {
      this.#numbers[row] = numbers[this.#codes[row]!]!;
      if (!needsHashes(this.#numbers[row]!, format)) continue;
      const { text } = this.texts[this.#codes[row]!]!;
      if (!isMissing(text)) this.#storeHashes(row, text);
    }
    this.#codes = new Uint8Array(0);
    this.#known.clear();
  }
}

/** Whether a cell's text cannot be told from its number. Durations have many spellings, and may be used as categories. */
function needsHashes(value: number, { kind }: CellFormat): boolean {
  return Number.isNaN(value) || kind === 'duration';
}
