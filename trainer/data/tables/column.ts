import { categoryHash, categoryHashes } from './category-hash.ts';
import { type CellFormat, isMissing, isMissingNumber, parseCell } from './cells.ts';
import { type Cell, DistinctValue } from './distinct-value.ts';
import { durationText } from './durations.ts';
import { grown } from './grown.ts';
import type { Cells } from './table-rows.ts';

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

/** The memory that `presentNumbers` reuses, because the first write to new memory takes longer than the copy. */
let scratch = new WeakRef(NO_NUMBERS);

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
  /** Maps the key of a cell to its distinct value, and the trimmed texts of the first `#indexed` values too. */
  readonly #known = new Map<string | number, DistinctValue>();
  readonly #context: ColumnContext;
  readonly #isCompact: boolean;
  #indexed = 0;
  /** Whether a cell has come as a text that a number might have too. Until then, numbers need no texts. */
  #hasTexts = false;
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

  /** The number of rows that can be appended before the column might ask its context for a format. */
  get room(): number {
    const room = MAX_DISTINCT - this.texts.length;
    return this.format === null && room >= 0 ? room : Number.POSITIVE_INFINITY;
  }

  append(cells: Cells, rows: Uint32Array): void {
    const appended = this.format === null ? this.#appendTexts(cells, rows) : 0;
    if (this.format !== null) this.#appendNumbers(cells, rows.subarray(appended), this.format);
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
    if (this.format === null) return this.codes((value) => value.parse(format));
    const numbers = this.#numbers;
    return (row) => numbers[row]!;
  }

  /** Returns the numbers in `rows`, without the cells that have none. They are valid until the next call on any column. */
  presentNumbers(format: CellFormat, rows: Uint32Array): Float64Array {
    const present = grown(scratch.deref() ?? NO_NUMBERS, rows.length);
    scratch = new WeakRef(present);
    const count =
      this.format === null
        ? copyPresent(this.#distinctNumbers(format), this.#codes, rows, present)
        : copyPresent(this.#numbers, null, rows, present);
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

  #distinctNumbers(format: CellFormat): Float64Array {
    const numbers = new Float64Array(this.texts.length);
    for (const value of this.texts) numbers[value.code] = value.parse(format);
    return numbers;
  }

  /** Appends cells until the column switches to numbers. Returns how many it has appended. */
  #appendTexts(cells: Cells, rows: Uint32Array): number {
    this.#codes = grown(this.#codes, this.count + rows.length);
    for (let at = 0; at < rows.length; at++) {
      const key = cells.keyAt(rows[at]!);
      const value = this.#known.get(key) ?? this.#learn(key);
      if (value === null) return at;
      value.cells++;
      if (value.code === MAX_DISTINCT) this.#storeHashes(this.count, String(key).trim());
      this.#codes[this.count++] = value.code;
    }
    return rows.length;
  }

  #appendNumbers(cells: Cells, rows: Uint32Array, format: CellFormat): void {
    this.#numbers = grown(this.#numbers, this.count + rows.length);
    const first = this.count;
    const numbers = this.#numbers.subarray(first, first + rows.length);
    cells.readNumbers(rows, format, numbers);
    for (let at = 0; at < rows.length; at++) {
      if (!Number.isNaN(numbers[at])) continue;
      this.count = first + at;
      numbers[at] = this.#parse(cells.textAt(rows[at]!).trim(), format);
    }
    this.count = first + rows.length;
  }

  /** Parses the cell that is being appended, and records it if it is not a number. */
  #parse(text: string, format: CellFormat): number {
    if (isMissing(text)) return Number.NaN;
    const value = parseCell(text, format);
    if (!needsHashes(value, format)) return value;
    if (Number.isNaN(value) && !isMissingNumber(text)) this.stray ??= { text, place: this.placeOf(this.count) };
    this.#storeHashes(this.count, text);
    return value;
  }

  #storeHashes(row: number, text: string): void {
    this.#hashes = grown(this.#hashes, 2 * row + 2);
    [this.#hashes[2 * row], this.#hashes[2 * row + 1]] = categoryHashes(text);
  }

  #learn(key: string | number): DistinctValue | null {
    const needsNoText = typeof key === 'number' && Number.isFinite(key) && !this.#hasTexts;
    const trimmed = needsNoText ? key : String(key).trim();
    const isPlaceholder = typeof trimmed === 'string' && isMissing(trimmed);
    if (typeof trimmed === 'string') {
      this.#hasTexts ||= typeof key === 'string' && !isPlaceholder;
      const known = this.#findText(trimmed);
      if (known !== undefined && typeof key === 'number') this.#known.set(key, known);
      if (known !== undefined) return known;
    }
    // Placeholders have few spellings, and a hash would not show that the value is missing.
    if (this.texts.length > MAX_DISTINCT && !isPlaceholder) return this.texts[MAX_DISTINCT]!;
    const isFull = this.texts.length === MAX_DISTINCT;
    if (isFull) this.format = this.#finalReading();
    else if (this.#isCompact && (this.texts.length === MAX_DISTINCT_IF_WIDE || this.#startsWithMeasurements())) {
      this.format = this.#context.unambiguousFormat(this);
    }
    if (this.format !== null) {
      this.#becomeNumbers(this.format);
      return null;
    }
    const text = new DistinctValue(isFull ? OTHERS : trimmed, this.texts.length, this, this.count);
    if (text.code === 256) this.#codes = Uint16Array.from(this.#codes);
    this.texts.push(text);
    if (isFull) return this.#learn(key);
    this.#known.set(trimmed, text);
    if (key !== trimmed) this.#known.set(key, text);
    return text;
  }

  #findText(text: string): DistinctValue | undefined {
    for (; this.#indexed < this.texts.length; this.#indexed++) {
      const value = this.texts[this.#indexed]!;
      if (typeof value.key === 'number') this.#known.set(value.text, value);
    }
    return this.#known.get(text);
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
    const numbers = this.#distinctNumbers(format);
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

/** Copies the numbers of `rows` that are not NaN, and returns their count. With `codes`, `numbers` has one per code. */
function copyPresent(
  numbers: Float64Array,
  codes: Uint8Array | Uint16Array | null,
  rows: Uint32Array,
  into: Float64Array,
): number {
  let count = 0;
  for (let at = 0; at < rows.length; at++) {
    const value = numbers[codes === null ? rows[at]! : codes[rows[at]!]!]!;
    if (!Number.isNaN(value)) into[count++] = value;
  }
  return count;
}
