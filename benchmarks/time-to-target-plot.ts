import * as Plot from '@observablehq/plot';
import type { Estimate } from '../runner/compare/trimmed-mean.ts';
import { colorOf, svgOf } from './svg.ts';

export interface Time {
  readonly title: string;
  /** Null if the system has missed the target. */
  readonly seconds: Estimate | null;
}

export function timeText({ seconds }: Pick<Time, 'seconds'>): string {
  return seconds === null ? 'missed' : `${seconds.mean.toFixed(seconds.mean < 10 ? 1 : 0)} s`;
}

/** Draws each system's time with its confidence interval, for simulated peers and for real processes. */
export function timeToTargetPlot(simulated: readonly Time[], real: readonly Time[]): string {
  const panels = { 'simulated, 50 ms per step, three seeds': simulated, 'real processes on two cores, one seed': real };
  const meanOf = ({ seconds }: Time) => seconds?.mean ?? Number.MAX_VALUE;
  const titles = simulated.toSorted((a, b) => meanOf(a) - meanOf(b)).map(({ title }) => title);
  const bars = Object.entries(panels).flatMap(([panel, times]) =>
    titles.map((title) => {
      const time = times.find((each) => each.title === title);
      const { mean = 0, low = null, high = null } = time?.seconds ?? {};
      return { panel, title, mean, low, high, end: high ?? mean, label: time ? timeText(time) : 'not run' };
    }),
  );
  const at = { fx: 'panel', y: 'title' };
  const label = 'seconds to 97% accuracy on MNIST (lines are 95% confidence intervals, where recorded)';
  return svgOf({
    width: 860,
    height: 260,
    marginLeft: 110,
    marginTop: 30,
    marginBottom: 44,
    ariaLabel: 'Time to target',
    x: { label, labelAnchor: 'center', labelArrow: 'none', insetRight: 40 },
    y: { label: null, tickSize: 0, domain: titles },
    fx: { label: null, domain: Object.keys(panels) },
    color: { domain: titles, range: titles.map(colorOf) },
    marks: [
      Plot.barX(bars, { ...at, x: 'mean', fill: 'title', fillOpacity: 0.8 }),
      Plot.ruleY(bars, { ...at, x1: 'low', x2: 'high', stroke: '#000', strokeWidth: 1.5, marker: 'tick' }),
      Plot.text(bars, { ...at, x: 'end', text: 'label', textAnchor: 'start', dx: 6 }),
    ],
  });
}
