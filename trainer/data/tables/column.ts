import { categoryHash } from './category-hash.ts';
import { type CellFormat, isMissing, isMissingNumber, parseCell } from './cells.ts';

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
const MIN_CAPACITY = 32;

const NO_NUMBERS = new Float64Array(0);
const NO_HASHES = new Uint32Array(0);

/** A cell's text and its location in the file, such as "line 12". */
export interface Cell {
  readonly text: string;
  readonly place: string;
}

/** The callbacks through which a column infers its number format and locates its rows. */
export interface ColumnContext {
  /** Infers the column's number format from the cells read so far. Returns null for a text column. */
  inferFormat(column: Column): CellFormat | null;
  /** Like `inferFormat`, but returns null unless every cell so far is an unambiguous number. */
  unambiguousFormat(column: Column): CellFormat | null;
  placeOf(row: number): string;
}

/** One distinct value of a column. */
export interface DistinctValue {
  readonly text: string;
  /** The location of the value's first occurrence. */
  readonly place: string;
  /** The number of cells that have this value. */
  cells: number;
  readonly code: number;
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
  stray: DistinctValue | null = null;
  /** The number format, once the column is stored as numbers. Null while it is stored as strings. */
  format: CellFormat | null = null;
  /** The error from inferring the number format. It is thrown only if the column is used. */
  failure: unknown = null;
  /** Maps both the raw and the trimmed text of a cell to its distinct value. */
  readonly #known = new Map<string, DistinctValue>();
  readonly #context: ColumnContext;
  readonly #isCompact: boolean;
  #codes: Uint8Array | Uint16Array = new Uint8Array(64);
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
    const text = this.format === null ? (this.#known.get(cell) ?? this.#learn(cell, place)) : null;
    if (text !== null) {
      text.cells++;
      if (text.code === MAX_DISTINCT) this.#storeHashes(this.count, cell.trim());
      if (this.count === this.#codes.length) this.#codes = grown(this.#codes);
      this.#codes[this.count++] = text.code;
    } else this.#appendNumber(cell, this.format!, place);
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
    return this.format.kind === 'date' ? new Date(value * 86_400_000).toISOString() : String(value);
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

  /** Returns a function that gives the number in a row, or NaN if the cell is not a number. */
  numbers(format: CellFormat): (row: number) => number {
    if (this.format === null) return this.codes(({ text }) => parseCell(text, format));
    const numbers = this.#numbers;
    return (row) => numbers[row]!;
  }

  /** Returns a function that gives the `categoryHash` of a row's cell, or null if the cell is missing. */
  hashes(caseSensitive: boolean): (row: number) => number | null {
    const hashOf = (text: string) => (isMissing(text) ? null : categoryHash(text, caseSensitive));
    const known = this.format === null ? this.texts.map(({ text }) => hashOf(text)) : null;
    return (row) =>
      this.#hashes[2 * row + Number(caseSensitive)] ||
      (known === null ? hashOf(this.cellAt(row)) : (known[this.#codes[row]!] as number | null));
  }

  #storeHashes(row: number, text: string): void {
    if (this.#hashes.length === 0) this.#hashes = new Uint32Array(MIN_CAPACITY);
    while (2 * row >= this.#hashes.length) this.#hashes = grown(this.#hashes);
    this.#hashes[2 * row] = categoryHash(text, false);
    this.#hashes[2 * row + 1] = categoryHash(text, true);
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
    this.stray = this.texts.find(({ text }) => !isMissingNumber(text) && Number.isNaN(parseCell(text, format))) ?? null;
    const numbers = this.codes(({ text }) => parseCell(text, format));
    this.#numbers = new Float64Array(Math.max(MIN_CAPACITY, 2 * this.count));
    for (let row = 0; row < this.count; row++) {
      this.#numbers[row] = numbers(row);
      const { text } = this.texts[this.#codes[row]!]!;
      if (Number.isNaN(this.#numbers[row]) && !isMissing(text)) this.#storeHashes(row, text);
    }
    this.#codes = new Uint8Array(0);
    this.#known.clear();
  }

  #appendNumber(cell: string, format: CellFormat, place: string): void {
    const text = cell.trim();
    const value = parseCell(text, format);
    if (Number.isNaN(value) && this.stray === null && !isMissingNumber(text)) {
      this.stray = { text, place, cells: 1, code: 0 };
    }
    if (Number.isNaN(value) && !isMissing(text)) this.#storeHashes(this.count, text);
    if (this.count === this.#numbers.length) this.#numbers = grown(this.#numbers);
    this.#numbers[this.count++] = value;
  }
}

function grown<T extends Uint8Array | Uint16Array | Uint32Array | Float64Array>(array: T): T {
  const larger = new (array.constructor as new (length: number) => T)(2 * array.length);
  larger.set(array);
  return larger;
}
