import * as Plot from '@observablehq/plot';
import { TITLES, type Trial } from './rival-table.ts';
import { COLORS, svgOf } from './svg.ts';

/** Draws the validation loss of each trial against the clock. */
export function rivalPlot(trials: readonly Trial[]): string {
  const points = trials.flatMap(({ system, scores }, run) =>
    scores.map((score) => ({ ...score, run, title: TITLES[system] })),
  );
  const titles = Object.values(TITLES);
  const at = { x: 'seconds', y: 'loss', z: 'run' };
  return svgOf({
    width: 760,
    height: 340,
    marginTop: 32,
    marginBottom: 44,
    ariaLabel: 'Validation loss against the clock',
    x: { label: 'seconds', labelAnchor: 'center', labelArrow: 'none' },
    y: { label: 'validation loss', labelArrow: 'none', grid: true, nice: true },
    color: { domain: titles, range: COLORS },
    marks: [
      Plot.line(points, { ...at, stroke: 'title', strokeWidth: 2 }),
      Plot.dot(points, Plot.selectLast({ ...at, fill: 'title', r: 5 })),
      titles.map((title, line) =>
        Plot.text([title], { frameAnchor: 'top-right', dy: 6 + 16 * line, fill: COLORS[line]! }),
      ),
    ],
  });
}
