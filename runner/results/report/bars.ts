import * as Plot from '@observablehq/plot';
import type { Figure } from './figure.ts';
import type { Quantity } from './quantity.ts';

export interface Bar {
  readonly name: string;
  readonly color: string;
  /** If null, the row has text but no bar. */
  readonly value: { readonly mean: number; readonly low?: number | null; readonly high?: number | null } | null;
  /** The text shown next to the bar. */
  readonly text: string;
}

/** Builds a horizontal bar chart, with an error bar for each value that has a confidence interval. */
export function barsFigure(title: string, x: Quantity, bars: readonly Bar[]): Figure {
  const ends = bars.flatMap(({ value }) => (value === null ? [] : [value.high ?? value.mean]));
  const drawn = bars.map(({ value, ...bar }) => {
    const { mean = 0, low, high } = value ?? {};
    return { ...bar, mean, low: low ?? mean, high: high ?? mean };
  });
  const rows = { y: 'name' } as const;
  return {
    title,
    description: `${title}: ${bars.map(({ name, text }) => `${name} ${text}`).join(', ')}`,
    legend: [],
    x,
    xDomain: [0, Math.max(...ends, 0) || 1],
    y: null,
    yDomain: bars.map(({ name }) => name),
    labeled: true,
    marks: (frame) => [
      Plot.barX(drawn, { ...rows, x: ({ mean }) => frame.x(mean), fill: ({ color }) => color }),
      Plot.ruleY(
        drawn.filter(({ low, high }) => high > low),
        { ...rows, x1: ({ low }) => frame.x(low), x2: ({ high }) => frame.x(high), strokeWidth: 2 },
      ),
      Plot.text(drawn, { ...rows, x: ({ high }) => frame.x(high), text: 'text', textAnchor: 'start', dx: 6 }),
    ],
  };
}
