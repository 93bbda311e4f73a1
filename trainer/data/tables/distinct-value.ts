import { type CellFormat, parseCell } from './cells.ts';

/** A cell's text and its location in the file, such as "line 12". */
export interface Cell {
  readonly text: string;
  readonly place: string;
}

/** Tells where the rows of a column are. */
interface Places {
  placeOf(row: number): string;
}

/** One distinct value of a column. A table can have a million, so each derives its text and its number on demand. */
export class DistinctValue implements Cell {
  /** The trimmed text, or a finite number that `String` turns into it. */
  readonly key: string | number;
  readonly code: number;
  /** The number of cells that have this value. */
  cells = 0;
  readonly #places: Places;
  readonly #firstRow: number;
  /** The text of a numeric key, or the number that a text has with a decimal point. */
  #converted: string | number | null = null;

  constructor(key: string | number, code: number, places: Places, firstRow: number) {
    this.key = key;
    this.code = code;
    this.#places = places;
    this.#firstRow = firstRow;
  }

  get text(): string {
    if (typeof this.key === 'string') return this.key;
    this.#converted ??= String(this.key);
    return this.#converted as string;
  }

  /** The location of the value's first occurrence. */
  get place(): string {
    return this.#places.placeOf(this.#firstRow);
  }

  get isPercentage(): boolean {
    return typeof this.key === 'string' && this.key.endsWith('%');
  }

  /** Returns what `parseCell` makes of the text. */
  parse(format: CellFormat): number {
    if (format.kind !== 'number' || format.decimal !== '.') return parseCell(this.text, format);
    // The text of -0 has no sign, and the addition removes it too.
    if (typeof this.key === 'number') return this.key + 0;
    this.#converted ??= parseCell(this.key, format);
    return this.#converted as number;
  }
}
