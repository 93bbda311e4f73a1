import { markdownTable } from '../blocks.ts';
import type { Row } from './bench.ts';

/** Lists the rows by our time over the other tool's, worst first. Those without another tool follow, slowest first. */
export function ratioTable(rows: readonly Row[]): string {
  const ratioOf = ({ seconds, rival }: Row) => (rival === undefined ? 0 : seconds / rival.seconds);
  const cells = rows
    .toSorted((one, other) => ratioOf(other) - ratioOf(one) || other.seconds - one.seconds)
    .map((row) => {
      const { feature, input, seconds, rival } = row;
      const ours = [feature, input, timeText(seconds)];
      if (rival === undefined) return [...ours, 'none', '', ''];
      const imports = rival.importSeconds === undefined ? '' : ` (${timeText(rival.importSeconds)})`;
      return [...ours, rival.name, timeText(rival.seconds) + imports, `${Number(ratioOf(row).toPrecision(2))}`];
    });
  return markdownTable([['feature', 'input', 'time', 'other tool', 'its time (imports)', 'ratio'], ...cells]);
}

function timeText(seconds: number): string {
  const [value, unit] = seconds >= 1 ? [seconds, 's'] : seconds >= 1e-3 ? [1e3 * seconds, 'ms'] : [1e6 * seconds, 'µs'];
  return `${Number(value.toPrecision(3))} ${unit}`;
}
