import { metricNames, type Scores } from '../src/config/metrics.ts';
import { formatScore } from '../src/support/format.ts';
import { printable } from '../src/support/printable.ts';
import type { PredictionScore } from '../trainer/inference/prediction.ts';

/** Prints one line to standard error, prefixed with the command's name. */
export function printNotice(line: string): void {
  process.stderr.write(`murmur: ${printable(line)}\n`);
}

/** Prints notes and warnings about the data to standard error. */
export function printRemarks({ notes, warnings }: Pick<PredictionScore, 'notes' | 'warnings'>): void {
  for (const note of notes) printNotice(note);
  for (const warning of warnings) printNotice(`warning: ${warning}`);
}

/** Formats all available metrics, such as `loss 0.250, error 50.0`. */
export function metricsText(scores: Partial<Scores>): string {
  return metricNames
    .flatMap((metric) => (scores[metric] === undefined ? [] : [`${metric} ${formatScore(scores[metric], metric)}`]))
    .join(', ');
}

/** Formats a table whose first row is the header. Columns named in `leftAligned` align left, and all others right. */
export function columns(rows: readonly (readonly string[])[], leftAligned: readonly string[]): string[] {
  const header = rows[0]!;
  const widths = header.map((_, column) => Math.max(...rows.map((row) => row[column]!.length)));
  const pad = (cell: string, column: number) =>
    leftAligned.includes(header[column]!) ? cell.padEnd(widths[column]!) : cell.padStart(widths[column]!);
  return rows.map((row) => row.map(pad).join('  '));
}
