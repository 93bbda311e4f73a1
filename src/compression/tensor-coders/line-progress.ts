import { countProgress } from '../../support/progress.ts';

/** Arithmetic coding takes a fraction of a second for this many entries. */
const BATCH_ENTRIES = 2 ** 20;

/** Calls `code` for each of the rows or columns of a tensor, which have `length` entries, and counts its progress. */
export function forEachLine(lines: number, length: number, code: (line: number) => void): void {
  using progress = countProgress('entropy coding', 'weight', lines * length);
  const batch = Math.ceil(BATCH_ENTRIES / length);
  for (let first = 0; first < lines; first += batch) {
    const end = Math.min(lines, first + batch);
    for (let line = first; line < end; line++) code(line);
    progress.advance((end - first) * length);
  }
}
