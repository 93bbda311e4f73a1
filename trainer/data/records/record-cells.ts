import { type CellFormat, daysAt } from '../tables/cells.ts';
import type { Cells } from '../tables/table-rows.ts';
import type { ColumnValues, RecordColumn } from './records.ts';

/** The most dates whose texts are remembered. Formatting one takes far longer than looking it up. */
const MAX_DATE_TEXTS = 4096;

/** Returns a function that presents a column's typed values as the cells that a CSV file would have for them. */
export function cellsOfColumn({ classNames }: RecordColumn): (values: ColumnValues) => Cells {
  const dateTexts = new Map<number, string>();
  return (values) => {
    if (classNames !== null) return new ValueCells(classesOf(values, classNames), dateTexts);
    return values instanceof Float64Array ? new NumberCells(values) : new ValueCells(values, dateTexts);
  };
}

function classesOf(values: ColumnValues, classNames: readonly string[]): unknown[] {
  return Array.from(values, (value) => {
    if (value === null || value === undefined || typeof value === 'string') return value;
    if (values instanceof Float64Array && Number.isNaN(value)) return null;
    return Number(value) < 0 ? null : (classNames[Number(value)] ?? String(value));
  });
}

/** Returns the finite number that has the same text as a value, or NaN. The addition removes the sign of -0. */
function plainNumber(value: number): number {
  return Number.isFinite(value) ? value + 0 : Number.NaN;
}

function readsPlainNumbers(format: CellFormat): boolean {
  return format.kind === 'number' && format.decimal === '.';
}

class NumberCells implements Cells {
  readonly #values: Float64Array;

  constructor(values: Float64Array) {
    this.#values = values;
  }

  textAt(row: number): string {
    return String(this.keyAt(row));
  }

  keyAt(row: number): string | number {
    const value = this.#values[row]!;
    return Number.isNaN(value) ? '' : value;
  }

  readNumbers(rows: Uint32Array, format: CellFormat, into: Float64Array): void {
    if (!readsPlainNumbers(format)) into.fill(Number.NaN);
    else for (let at = 0; at < rows.length; at++) into[at] = plainNumber(this.#values[rows[at]!]!);
  }
}

class ValueCells implements Cells {
  readonly #values: readonly unknown[];
  readonly #dateTexts: Map<number, string>;

  constructor(values: readonly unknown[], dateTexts: Map<number, string>) {
    this.#values = values;
    this.#dateTexts = dateTexts;
  }

  textAt(row: number): string {
    const value = this.#values[row];
    if (typeof value === 'string') return value;
    if (value === null || value === undefined) return '';
    if (value instanceof Date) return this.#dateText(value);
    if (value instanceof Uint8Array) return new TextDecoder().decode(value);
    return typeof value === 'object' ? JSON.stringify(value) : String(value);
  }

  keyAt(row: number): string | number {
    const value = this.#values[row];
    return typeof value === 'number' ? value : this.textAt(row);
  }

  readNumbers(rows: Uint32Array, format: CellFormat, into: Float64Array): void {
    const isPlain = readsPlainNumbers(format);
    for (let at = 0; at < rows.length; at++) {
      const value = this.#values[rows[at]!];
      if (isPlain && typeof value === 'number') into[at] = plainNumber(value);
      else into[at] = format.kind === 'date' && value instanceof Date ? daysAt(value.getTime()) : Number.NaN;
    }
  }

  #dateText(date: Date): string {
    const time = date.getTime();
    const known = Number.isNaN(time) ? '' : this.#dateTexts.get(time);
    if (known !== undefined) return known;
    const text = date.toISOString();
    if (this.#dateTexts.size < MAX_DATE_TEXTS) this.#dateTexts.set(time, text);
    return text;
  }
}
