import { formatCount } from '../../../src/support/format.ts';
import { MAX_LOST_SHARE } from '../data-loss.ts';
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

/**
 * Describes the first column in which a preprocessing would clip or ignore more of a site's values than a run may lose.
 * Returns null if there is none.
 */
export function misreadValues(site: LabeledRows, columns: readonly PreparedColumn[]): string | null {
  const { table, rows } = site;
  const find = columnFinder(table.columns);
  // A column with several encodings is misread only where all of them fail.
  for (const [name, encodings] of Map.groupBy(columns, ({ name }) => name)) {
    const column = find(name)!;
    const tests = encodings.map((prepared) => misreadTest(site, column, prepared));
    const misread = rowsWhere(rows, (row) => tests.every((isMisread) => isMisread(row)));
    const isNumber = encodings[0]!.kind === 'number';
    if (misread.length <= (isNumber ? maxOutliers(rows.length) : MAX_LOST_SHARE * rows.length)) continue;
    const fate = isNumber ? 'clipped' : 'ignored as unknown categories';
    const share = `${formatCount(misread.length)} of ${formatCount(rows.length)} values`;
    return `${table.file}: column ${quoted(name)}: ${share} would be ${fate}, such as the one at ${column.placeOf(misread[0]!)}`;
  }
  return null;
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
