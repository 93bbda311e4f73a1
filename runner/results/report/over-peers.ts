import type { Point } from './curves.ts';

/** Longer curves are subsampled to about this many points. */
const MAX_PLACES = 400;

/**
 * Combines one curve per peer into a curve for the swarm. At each x where any curve has a point, `combine` receives
 * every curve's value, interpolated linearly or held after the curve's last point. The result starts once more than
 * half of the curves have started.
 */
export function overPeers(
  curves: readonly (readonly Point[])[],
  combine: (values: readonly number[]) => number,
): Point[] {
  const places = [...new Set(curves.flatMap((points) => points.map(({ x }) => x)))].sort((a, b) => a - b);
  const stride = Math.ceil(places.length / MAX_PLACES);
  const next = curves.map(() => 0);
  return places.flatMap((x, index) => {
    if (index % stride !== 0 && index !== places.length - 1) return [];
    const values = curves.flatMap((points, peer) => {
      while (next[peer]! < points.length && points[next[peer]!]!.x <= x) next[peer]!++;
      return valueAt(x, points[next[peer]! - 1], points[next[peer]!]);
    });
    return 2 * values.length > curves.length ? [{ x, y: combine(values) }] : [];
  });
}

function valueAt(x: number, before: Point | undefined, after: Point | undefined): number | [] {
  if (before === undefined) return [];
  if (after === undefined) return before.y;
  return before.y + ((after.y - before.y) * (x - before.x)) / (after.x - before.x);
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
