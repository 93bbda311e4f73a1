import * as Plot from '@observablehq/plot';
import { TITLES, type Trial } from './rival-table.ts';
import { colorOf, svgOf } from './svg.ts';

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
    x: {
      label: 'seconds (each line is a single run, and each dot an evaluation)',
      labelAnchor: 'center',
      labelArrow: 'none',
    },
    y: { label: 'validation loss', labelArrow: 'none', grid: true, nice: true },
    color: { domain: titles, range: titles.map(colorOf) },
    marks: [
      Plot.line(points, { ...at, stroke: 'title', strokeWidth: 2 }),
      Plot.dot(points, { ...at, fill: 'title', r: 3.5 }),
      titles.map((title, line) =>
        Plot.text([title], { frameAnchor: 'top-right', dy: 6 + 16 * line, fill: colorOf(title) }),
      ),
    ],
  });
}
