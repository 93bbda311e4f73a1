import * as Plot from '@observablehq/plot';
import { parseHTML } from 'linkedom';
import { formatRingShare } from '../ring.ts';
import { type Outcome, THRESHOLDS } from './outcomes.ts';

/** These colors are readable on white and distinguishable with color blindness. */
const COLORS = ['#0072b2', '#56b4e9', '#d55e00', '#009e73', '#cc79a7', '#e69f00'];
const SYMBOLS = ['circle', 'square', 'triangle'] as const;
const LEGEND_LINE_HEIGHT = 20;

/**
 * Draws gain against bytes, with one line per workload and one symbol per link. Outcomes without a gain are omitted.
 * The SVG has a white background, so that it is readable on dark pages.
 */
export function gainByBytes(outcomes: readonly Outcome[]): string {
  const points = outcomes.flatMap(({ workload, link, ringShare, gain }) =>
    gain === null ? [] : [{ title: workload.title, link, ringShare, gain: 100 * gain }],
  );
  const titles = [...new Set(points.map(({ title }) => title))];
  const links = [...THRESHOLDS.keys()];
  const gains = points.map(({ gain }) => gain);
  const shares = points.map(({ ringShare }) => ringShare);
  const decades = Math.ceil(-Math.log10(Math.min(0.01, ...shares)));
  const position = { x: 'ringShare', y: 'gain' };
  const legendEntry = (line: number, text: string, fill: string, symbol: (typeof SYMBOLS)[number] | null) => {
    const place = { frameAnchor: 'top-right', dy: LEGEND_LINE_HEIGHT * line, fill } as const;
    return [
      symbol && Plot.dot([0], { ...place, dx: 30, symbol, r: 5 }),
      Plot.text([text], { ...place, dx: symbol ? 44 : 24, textAnchor: 'start', lineAnchor: 'middle' }),
    ];
  };
  const { document } = parseHTML('<!doctype html><html><body></body></html>');
  const svg = Plot.plot({
    document: document as never,
    width: 760,
    height: 340,
    marginTop: 36,
    marginRight: 190,
    marginBottom: 44,
    marginLeft: 52,
    ariaLabel: 'The gain of the default exchange against the bytes that it sends',
    x: {
      type: 'log',
      domain: [10 ** -decades, Math.max(1, ...shares)],
      ticks: Array.from({ length: decades + 1 }, (_, decade) => 10 ** -decade),
      tickFormat: (share: number) => (share === 1 ? '1' : formatRingShare(share)),
      label: "bytes sent, relative to DDP's ring all-reduce",
      labelAnchor: 'center',
      labelArrow: 'none',
    },
    y: {
      domain: [Math.min(0, ...gains), Math.max(110, ...gains)],
      label: 'gain (%)',
      labelArrow: 'none',
      grid: true,
      ticks: 6,
    },
    color: { domain: titles, range: COLORS },
    symbol: { type: 'ordinal', domain: links, range: SYMBOLS },
    marks: [
      Plot.ruleY([0, 100], { strokeDasharray: '5 4', strokeOpacity: 0.7 }),
      Plot.text(['one peer alone', 'synchronous'], { y: [0, 100], frameAnchor: 'right', dy: -9 }),
      Plot.line(points, { ...position, stroke: 'title', strokeWidth: 1.5 }),
      Plot.dot(points, { ...position, fill: 'title', symbol: 'link', r: 5 }),
      titles.map((title, index) => legendEntry(index, title, COLORS[index]!, null)),
      links.map((link, index) => legendEntry(titles.length + 1 + index, `${link} Mbit/s`, '#1c2330', SYMBOLS[index]!)),
    ],
  });
  const style = 'background: #fff; color: #1c2330; font: 13px system-ui, sans-serif';
  return `${svg.outerHTML.replace('<svg ', `<svg xmlns="http://www.w3.org/2000/svg" style="${style}" `)}\n`;
}
