import * as Plot from '@observablehq/plot';
import { printable } from '../../src/support/printable.ts';
import { peerColors } from '../results/report/colors.ts';
import { type Dash, dashes, type Figure, type Frame } from '../results/report/figure.ts';
import { runTime } from '../results/report/quantity.ts';
import { type Axis, type Sweep, type SweepResult, valueText } from './sweep.ts';

/** With more lines, each combination of the other axes gets a figure of its own. */
const MAX_LINES = 8;
/** The axes extend beyond the outermost points by this factor. */
const MARGIN = 1.15;
/** Times that differ by a larger factor get a logarithmic axis. */
const MAX_LINEAR_RATIO = 10;

interface Line {
  readonly label: string;
  readonly color: string;
  readonly dash: Dash;
  readonly results: readonly SweepResult[];
}

/** Plots the time to target against each axis of a sweep. */
export function sweepFigures({ axes, results }: Sweep): Figure[] {
  return axes.flatMap((axis) => {
    const others = axes.filter((each) => each !== axis);
    const title = `Time to target vs. ${axis.name}`;
    if (linesOf(results, others).length <= MAX_LINES || others.length === 0)
      return figureOf(title, axis, results, others);
    const varied = results.filter((result) => valueOn(axis, result) !== null);
    const swarms = varied.filter(({ isBaseline }) => !isBaseline);
    return [...Map.groupBy(swarms.length > 0 ? swarms : varied, (result) => conditionsOf(result, others))].map(
      ([conditions, alike]) => {
        const agrees = (result: SweepResult) =>
          others.every((each) => [null, valueOn(each, alike[0]!)].includes(valueOn(each, result)));
        return figureOf(`${title}, with ${conditions}`, axis, results.filter(agrees), []);
      },
    );
  });
}

/** Returns null if a result does not depend on an axis, as one machine does not on the number of peers. */
function valueOn({ key }: Axis, { values, isBaseline }: SweepResult): number | null {
  return isBaseline && key === 'peers' ? null : (values[key] ?? null);
}

/** Names a result's values on some axes. */
function conditionsOf(result: SweepResult, axes: readonly Axis[]): string {
  const relevant = axes.filter((axis) => valueOn(axis, result) !== null);
  return relevant.map((axis) => valueText(axis, valueOn(axis, result)!)).join(', ');
}

function linesOf(results: readonly SweepResult[], others: readonly Axis[]): Line[] {
  const labelOf = (result: SweepResult) => [result.series, conditionsOf(result, others)].filter(Boolean).join(', ');
  const groups = Map.groupBy(results, labelOf);
  const colors = peerColors(groups.size);
  return [...groups].map(([label, own], index) => ({
    label: printable(label),
    color: colors[index]!,
    dash: own[0]!.isBaseline ? 'dashed' : 'solid',
    results: own,
  }));
}

function figureOf(title: string, axis: Axis, results: readonly SweepResult[], others: readonly Axis[]): Figure {
  const lines = linesOf(results, others);
  const ticks = [...new Set(results.flatMap((each) => valueOn(axis, each) ?? []))].sort((a, b) => a - b);
  const times = results.flatMap(({ row }) => row.seconds?.mean || []);
  const ends = results.flatMap(({ row }) => row.seconds?.high || []);
  const top = Math.min(2 * Math.max(...times), Math.max(...times, ...ends)) * MARGIN;
  const isYLogarithmic = Math.max(...times) > MAX_LINEAR_RATIO * Math.min(...times);
  const [first, last] = [ticks[0]!, ticks.at(-1)!];
  const margin = ((MARGIN - 1) * (last - first)) / 2;
  const missed = (line: Line) => line.results.some(({ row }) => row.seconds === null);
  return {
    title,
    description: `${title}, for each system`,
    legend: lines.map((line) => ({ ...line, label: missed(line) ? `${line.label} (not always reached)` : line.label })),
    x: { name: printable(axis.name), units: [[1, axis.unit ?? '']] },
    xDomain: first > 0 ? [first / MARGIN, last * MARGIN] : [first - margin, last + margin],
    xTicks: ticks,
    isLogarithmic: first > 0,
    y: { ...runTime, name: 'time to target' },
    yDomain: [isYLogarithmic ? Math.min(...times) / MARGIN ** 2 : 0, top],
    isYLogarithmic,
    labeled: false,
    marks: (frame) => (times.length === 0 ? [] : lines.map((line) => marksOf(line, axis, ticks, frame))),
  };
}

function marksOf({ results, color, dash }: Line, axis: Axis, ticks: readonly number[], { x, y }: Frame): Plot.Markish {
  const style = { stroke: color, strokeDasharray: dashes[dash], strokeWidth: 2, clip: true };
  const timed = results.flatMap((result) =>
    result.row.seconds?.mean ? { value: valueOn(axis, result)!, ...result.row.seconds } : [],
  );
  if (valueOn(axis, results[0]!) === null) return Plot.ruleY(timed, { ...style, y: ({ mean }) => y(mean) });
  // A value at which the target was missed leaves a gap in the line.
  const places = ticks
    .filter((tick) => results.some((each) => valueOn(axis, each) === tick))
    .map((tick) => [x(tick), y(timed.find((each) => each.value === tick)?.mean ?? Number.NaN)]);
  const intervals = timed.filter(({ low }) => low !== null);
  return [
    Plot.line(places, style),
    Plot.ruleX(intervals, {
      x: (each) => x(each.value),
      // A logarithmic axis has no zero.
      y1: ({ low, mean }) => y(Math.max(low, mean / 100)),
      y2: ({ high }) => y(high),
      stroke: color,
      clip: true,
    }),
    Plot.dot(places, { fill: color, r: 4, clip: true }),
  ];
}
