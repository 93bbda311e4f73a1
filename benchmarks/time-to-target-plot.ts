import * as Plot from '@observablehq/plot';
import { fastestFirst, type Result, timeText, titleOf } from './comparison.ts';
import { colorOf, svgOf } from './svg.ts';

const ROW_HEIGHT = 28;

/** Draws each system's time with its confidence interval. */
export function timeToTargetPlot(results: readonly Result[], label: string): string {
  const bars = fastestFirst(results).map((result) => {
    const { mean = 0, low = null, high = null } = result.seconds ?? {};
    return { title: titleOf(result), mean, low, high, end: high ?? mean, text: timeText(result) };
  });
  const titles = bars.map(({ title }) => title);
  return svgOf({
    width: 760,
    height: 56 + ROW_HEIGHT * bars.length,
    marginLeft: 135,
    marginTop: 10,
    marginBottom: 46,
    ariaLabel: 'Time to target',
    x: { label, labelAnchor: 'center', labelArrow: 'none', insetRight: 50 },
    y: { label: null, tickSize: 0, domain: titles },
    color: { domain: titles, range: titles.map(colorOf) },
    marks: [
      Plot.barX(bars, { y: 'title', x: 'mean', fill: 'title', fillOpacity: 0.8 }),
      Plot.ruleY(bars, { y: 'title', x1: 'low', x2: 'high', stroke: '#000', strokeWidth: 1.5, marker: 'tick' }),
      Plot.text(bars, { y: 'title', x: 'end', text: 'text', textAnchor: 'start', dx: 6 }),
    ],
  });
}
