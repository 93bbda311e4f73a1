import type { DataLoss } from '../data-loss.ts';
import type { ColumnSummary } from './column-types.ts';
import { examples, quoted } from './wording.ts';

/** A wide table can have thousands of such columns. Those beyond this many are recorded together. */
const MAX_LISTED = 50;

/** Records the columns that hold information, but are not used. No row is lost with them, so they are no reason to refuse the table. */
export function droppedColumns(
  file: string,
  total: number,
  dropped: readonly Pick<ColumnSummary, 'name' | 'detail'>[],
  hint: string,
): DataLoss[] {
  const common = { total, unit: 'column', files: [file], hint };
  const listed = dropped
    .slice(0, MAX_LISTED)
    .map(({ name, detail }) => ({ ...common, count: 1, reason: `named ${quoted(name)}, which ${detail}` }));
  const others = dropped.slice(MAX_LISTED).map(({ name }) => name);
  return others.length === 0
    ? listed
    : [...listed, { ...common, count: others.length, reason: `named ${examples(others)}` }];
}
