import * as Plot from '@observablehq/plot';
import { guides, type Point } from '../curves.ts';
import type { Figure, LegendItem } from '../figure.ts';
import { bytes, type Quantity } from '../quantity.ts';

/** The y-axis extends beyond the scores by this fraction of their range, and the x-axis by this factor. */
const MARGIN = { y: 0.1, x: 1.1 };

/** Plots the score of each model against the size of its file. */
export function sizeFigure(
  score: Quantity,
  target: number | null,
  series: readonly (LegendItem & { readonly points: readonly Point[] })[],
): Figure {
  const points = series.flatMap((each) => each.points);
  const scores = [...points.map(({ y }) => y), ...(target === null ? [] : [target])];
  const margin = MARGIN.y * (Math.max(...scores) - Math.min(...scores) || 1);
  return {
    title: `Final ${score.name} vs. file size`,
    description: `The final ${score.name} of each kind of replica, against the size of its model file`,
    legend: series,
    x: bytes('size of the model file'),
    y: score,
    labeled: false,
    xDomain: [0, MARGIN.x * Math.max(1, ...points.map(({ x }) => x))],
    yDomain: [Math.min(...scores) - margin, Math.max(...scores) + margin],
    marks: (frame) => [
      ...guides(frame, target === null ? null : { level: target, label: 'target' }, null),
      ...series.map(({ color, points }) =>
        Plot.dot(
          points.map(({ x, y }) => [frame.x(x), frame.y(y)]),
          { fill: color, r: 5 },
        ),
      ),
    ],
  };
}
