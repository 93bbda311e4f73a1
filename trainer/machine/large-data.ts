import { statsOf } from '../../runner/local/file-stamps.ts';
import { runExpendable } from '../../src/system/expendable-work.ts';
import type { DataSpec } from '../data/data-source.ts';

/** A smaller file is read in well under a second. */
const MIN_LARGE_BYTES = 2 ** 24;

/** Whether opening the data may take long. A folder counts as large, because finding out may take long too. */
export function isLargeData({ path }: Pick<DataSpec, 'path'>): boolean {
  const stats = path === null ? null : statsOf(path);
  return stats !== null && (stats.isDirectory() || stats.size >= MIN_LARGE_BYTES);
}

/** Opens data before the training. If that may take long, a signal ends the command at once meanwhile. */
export function whileOpening<T>(data: Pick<DataSpec, 'path'>, open: () => Promise<T>): Promise<T> {
  return isLargeData(data) ? runExpendable(open) : open();
}
