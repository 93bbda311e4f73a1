import * as Plot from '@observablehq/plot';
import { type Dash, dashes, type Figure, type Frame } from './figure.ts';
import type { Quantity } from './quantity.ts';

export interface Point {
  readonly x: number;
  readonly y: number;
}

export interface Curve {
  /** The text next to the curve's last point. If null, the curve is only named in the legend. */
  readonly label: string | null;
  readonly color: string;
  readonly dash: Dash;
  /** Whether the curve is drawn bold and on top of the others. */
  readonly strong: boolean;
  /** Whether each point is marked. */
  readonly hasDots?: boolean;
  readonly points: readonly Point[];
}

export interface CurvesInit extends Pick<Figure, 'title' | 'description' | 'legend' | 'x'> {
  readonly y: Quantity;
  readonly curves: readonly Curve[];
  /** Whether the x-axis is logarithmic. If so, points at x = 0 are dropped. */
  readonly isLogarithmic?: boolean;
  /** The bottom of the y-axis. If null, it is the smallest value in the curves. */
  readonly yFrom: number | null;
  /** The top of the y-axis. Defaults to the largest value in the curves. */
  readonly yTo?: number;
  /** The target score, drawn as a labeled horizontal line. */
  readonly target?: { readonly level: number; readonly label: string } | null;
  /** The x value at which the swarm reached the target. */
  readonly reachedAt?: number | null;
}

/** Longer curves are subsampled to about this many points. */
const MAX_POINTS = 400;
/** With more labeled curves than this, the labels would overlap, so none are drawn. */
const MAX_LABELS = 8;
const LABEL_HEIGHT = 13;

/** Builds a line chart of curves that share an x-axis. */
export function curvesFigure(init: CurvesInit): Figure {
  const { curves, target = null, reachedAt = null } = init;
  const least = init.isLogarithmic ? Number.MIN_VALUE : 0;
  const drawn = curves
    .map((curve) => ({ ...curve, points: thin(curve).filter(({ x }) => x >= least) }))
    .filter(({ points }) => points.length > 0);
  const xs = drawn.flatMap(({ points }) => points.map(({ x }) => x));
  const ys = drawn.flatMap(({ points }) => points.map(({ y }) => y));
  const top = Math.min(init.yTo ?? Number.POSITIVE_INFINITY, largest([...ys, target?.level ?? 0]));
  const bottom = init.yFrom ?? ys.reduce((least, y) => Math.min(least, y), top);
  const labeled = drawn.filter(({ label }) => label !== null);
  const labels = labeled.length <= MAX_LABELS ? labeled : [];
  return {
    ...init,
    xDomain: [init.isLogarithmic ? Math.min(...xs) : 0, largest([...xs, reachedAt ?? 0])],
    yDomain: [bottom, top],
    labeled: labels.length > 0,
    marks: (frame) =>
      drawn.length === 0
        ? []
        : [
            ...guides(frame, target, reachedAt),
            ...drawn.toSorted((a, b) => Number(a.strong) - Number(b.strong)).map((curve) => line(frame, curve)),
            ...endLabels(frame, labels),
          ],
  };
}

function line({ x, y }: Frame, { points, color, dash, strong, hasDots }: Curve): Plot.Markish {
  const places = points.map((point) => [x(point.x), y(point.y)]);
  return [
    Plot.line(places, { stroke: color, strokeDasharray: dashes[dash], strokeWidth: strong ? 2.6 : 1.5, clip: true }),
    hasDots ? Plot.dot(places, { fill: color, r: 4, clip: true }) : null,
  ];
}

/** A horizontal line at the target, and a vertical line where the target was reached. */
export function guides({ x, y }: Frame, target: CurvesInit['target'], reachedAt: number | null): Plot.Markish[] {
  const marks: Plot.Markish[] = [];
  if (reachedAt !== null) {
    const place = { x: [x(reachedAt)], frameAnchor: 'bottom', textAnchor: 'end', dx: -5, dy: -6 } as const;
    marks.push(Plot.ruleX([x(reachedAt)], { strokeOpacity: 0.4 }), Plot.text(['target reached'], place));
  }
  if (target) {
    const { level, label } = target;
    const place = { y: [y(level)], frameAnchor: 'left', textAnchor: 'start', dx: 6, dy: -8 } as const;
    marks.push(Plot.ruleY([y(level)], { strokeDasharray: '5 4', strokeOpacity: 0.8 }), Plot.text([label], place));
  }
  return marks;
}

/** Places each curve's label next to its last point, shifted down as needed to avoid overlaps. */
function endLabels({ y, top }: Frame, curves: readonly Curve[]): Plot.Markish[] {
  const ends = curves.map((curve) => ({ curve, end: curve.points.at(-1)! }));
  ends.sort((a, b) => top(a.end.y) - top(b.end.y));
  const block = (ends.length - 1) * LABEL_HEIGHT;
  let free = Number.NEGATIVE_INFINITY;
  // Center a cluster of labels on its curves instead of stacking it below the first one.
  const lift =
    ends.length > 1 ? Math.min(block, Math.max(0, block - (top(ends.at(-1)!.end.y) - top(ends[0]!.end.y)))) / 2 : 0;
  return ends.map(({ curve, end }) => {
    const at = top(end.y);
    const place = Math.max(free, at - lift);
    free = place + LABEL_HEIGHT;
    return Plot.text([curve.label!], {
      y: [y(end.y)],
      fill: curve.color,
      fontWeight: curve.strong ? 'bold' : 'normal',
      frameAnchor: 'right',
      textAnchor: 'start',
      dx: 6,
      dy: place - at,
    });
  });
}

/** Subsamples a curve evenly, always keeping its last point. */
function thin({ points }: Curve): readonly Point[] {
  const stride = Math.ceil(points.length / MAX_POINTS);
  return points.filter((_, index) => index % stride === 0 || index === points.length - 1);
}

function largest(values: readonly number[]): number {
  return values.reduce((most, value) => Math.max(most, value), 0) || 1;
}
