import { isIdName } from '../data/tables/row-index.ts';
import type { TableRows } from '../data/tables/table-rows.ts';
import type { SampleIds } from './samples.ts';

/** The maximum number of candidate ID columns. It is small because all of their cells are kept in memory. */
const MAX_CANDIDATES = 4;

export interface RowsWithIds {
  /** Includes blank rows, so that row numbers match the file. */
  readonly rows: TableRows;
  /** Returns the ID column of the rows read so far, with its cells unchanged. */
  ids(): SampleIds | undefined;
}

/**
 * Collects a table's ID column while its rows are read: a column named like an ID, or else the saved row index. A
 * column with unique values is preferred.
 *
 * @param isData whether the column at a position is an input or the target
 */
export function withRowIds(rows: TableRows, isData: (position: number) => boolean): RowsWithIds {
  const { names, indexColumns = [] } = rows;
  const named = [...names.keys()].filter((at) => isIdName(names[at]!));
  const candidates = [...new Set([...named, ...indexColumns])]
    .filter((at) => !isData(at))
    .slice(0, MAX_CANDIDATES)
    // A column without a header is named by its number.
    .map((at) => ({ at, name: names[at] === `${at + 1}` ? 'index' : names[at]!, values: [] as string[] }));
  const read: TableRows['read'] = (take) =>
    rows.read(
      (cells, place, shard) => {
        for (const { at, values } of candidates) values.push(cells[at] ?? '');
        return take(cells, place, shard);
      },
      { keepBlankRows: true },
    );
  const filled = () => candidates.filter(({ values }) => values.some((value) => value !== ''));
  return { rows: { ...rows, read }, ids: () => filled().find(isUnique) ?? filled()[0] };
}

function isUnique({ values }: SampleIds): boolean {
  const present = values.filter((value) => value !== '');
  return new Set(present).size === present.length;
}
