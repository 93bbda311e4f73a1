import { markdownTable } from '../blocks.ts';
import type { Row, Timing } from './bench.ts';

/** Lists the rows by our time over the other tool's, worst first. Those without another tool follow, slowest first. */
export function ratioTable(rows: readonly Row[]): string {
  const ratioOf = ({ seconds, rival }: Row) => (rival === undefined ? 0 : seconds / rival.seconds);
  const cells = [...Map.groupBy(rows, ({ feature, input }) => `${feature} ${input}`).values()]
    .map(bestOf)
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

/** Merges the repetitions of a row. Each side gets its own best time. */
function bestOf(rows: readonly Row[]): Row {
  const fastest = <T extends Timing>(all: readonly T[]) =>
    all.reduce((best, each) => (each.seconds < best.seconds ? each : best));
  const rivals = rows.flatMap(({ rival }) => rival ?? []);
  return { ...fastest(rows), ...(rivals.length > 0 && { rival: fastest(rivals) }) };
}

function timeText(seconds: number): string {
  const [value, unit] = seconds >= 1 ? [seconds, 's'] : seconds >= 1e-3 ? [1e3 * seconds, 'ms'] : [1e6 * seconds, 'µs'];
  return `${Number(value.toPrecision(3))} ${unit}`;
}
