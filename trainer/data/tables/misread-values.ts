import { formatCount } from '../../../src/support/format.ts';
import { MAX_LOST_SHARE } from '../data-loss.ts';
import { misreadError, type Reference } from '../reference.ts';
import { rowsWhere } from '../sampling/row-numbers.ts';
import { isMissing } from './cells.ts';
import type { Column } from './column.ts';
import { columnFinder } from './column-types.ts';
import { majorityFormat } from './infer-format.ts';
import { clipLimit, maxOutliers } from './spread.ts';
import type { PreparedColumn } from './table-preparation.ts';
import { categoryReader } from './table-samples.ts';
import type { LabeledRows } from './table-target.ts';
import { quoted } from './wording.ts';

/** A category with at most this many rows is rare, however small the table is. */
const MAX_RARE_ROWS = 10;

/** Throws CONFIG_INVALID if the preprocessing that `field` defines would clip or ignore more of a column than a run may lose. */
export function refuseMisreadValues(
  site: LabeledRows,
  columns: readonly PreparedColumn[],
  field: Reference['field'],
): void {
  const { table, rows } = site;
  const find = columnFinder(table.columns);
  // A column with several encodings is misread only where all of them fail.
  for (const [name, encodings] of Map.groupBy(columns, ({ name }) => name)) {
    const column = find(name)!;
    const tests = encodings.map((prepared) => misreadTest(site, column, prepared));
    const all = rowsWhere(rows, (row) => tests.every((isMisread) => isMisread(row)));
    const isNumber = encodings[0]!.kind === 'number';
    // New data often has rare categories, and a saved model cannot be given inputs for them.
    const misread = field === 'start' && !isNumber ? withFrequentCells(column, all, rows.length) : all;
    if (misread.length <= (isNumber ? maxOutliers(rows.length) : MAX_LOST_SHARE * rows.length)) continue;
    const fate = isNumber ? 'clipped' : 'ignored as unknown categories';
    const share = `${formatCount(misread.length)} of ${formatCount(rows.length)} values`;
    const problem = `${table.file}: column ${quoted(name)}: ${share} would be ${fate}, such as the one at ${column.placeOf(misread[0]!)}`;
    throw misreadError(problem, field);
  }
}

/** Keeps the rows whose cell is frequent in a table with `total` rows. */
function withFrequentCells(column: Column, rows: Uint32Array, total: number): Uint32Array {
  const groups = Map.groupBy(rows, (row) => column.cellAt(row));
  const limit = Math.max(MAX_RARE_ROWS, MAX_LOST_SHARE * total);
  return rowsWhere(rows, (row) => groups.get(column.cellAt(row))!.length > limit);
}

function misreadTest({ table }: LabeledRows, column: Column, prepared: PreparedColumn): (row: number) => boolean {
  if (prepared.kind === 'category') {
    const inputAt = categoryReader(column, prepared);
    return (row) => inputAt(row) < 0 && !isMissing(column.cellAt(row));
  }
  if (prepared.kind === 'hashed') {
    if (prepared.buckets > 0) return () => false;
    const [hashIn, known] = [column.hashes(prepared.caseSensitive), new Set<number | null>(prepared.hashes).add(null)];
    return (row) => !known.has(hashIn(row));
  }
  const format = majorityFormat(column, table);
  if (format === null) return () => false;
  const numberIn = column.numbers(format);
  const limit = clipLimit(prepared.maxDeviations) * prepared.deviation;
  return (row) => Math.abs(numberIn(row) - prepared.mean) > limit;
}
