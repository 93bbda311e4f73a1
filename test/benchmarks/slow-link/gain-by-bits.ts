import * as Plot from '@observablehq/plot';
import { parseHTML } from 'linkedom';

export const SYSTEM_TITLES = { swarm: 'Murmuration', sparseloco: 'SparseLoCo', diloco: 'DiLoCo' };
/** These colors are readable on white and distinguishable with color blindness. */
const COLORS = ['#0072b2', '#d55e00', '#009e73'];
/** The bits per parameter and step that an uplink leaves a model, given the time of its step. */
const MODELS = [
  { label: '1 B\n2 s per step\n7 Mbit/s', bits: (7e6 * 2) / 1e9 },
  { label: 'GPT-2\n0.3 s per step\n20 Mbit/s', bits: (20e6 * 0.3) / 124e6 },
  { label: 'ResNet-50\n0.3 s per step\n20 Mbit/s', bits: (20e6 * 0.3) / 25e6 },
];

export interface GainPoint {
  readonly system: keyof typeof SYSTEM_TITLES;
  readonly bits: number;
  readonly gain: number;
  /** The learning rates that won. */
  readonly setting: string;
}

/** Draws one line per system. The SVG has a white background, so that it is readable on dark pages. */
export function gainByBits(measured: readonly GainPoint[]): string {
  const points = measured.map(({ system, bits, gain }) => ({ title: SYSTEM_TITLES[system], bits, gain: 100 * gain }));
  const titles = Object.values(SYSTEM_TITLES);
  const gains = points.map(({ gain }) => gain);
  const { document } = parseHTML('<!doctype html><html><body></body></html>');
  const svg = Plot.plot({
    document: document as never,
    width: 760,
    height: 340,
    marginTop: 36,
    marginRight: 130,
    marginBottom: 44,
    marginLeft: 52,
    ariaLabel: 'Gain against bits per parameter and step',
    x: {
      type: 'log',
      domain: [0.01, Math.max(1, ...points.map(({ bits }) => bits))],
      ticks: [0.01, 0.03, 0.1, 0.3, 1],
      tickFormat: String,
      label: 'bits that a peer uploads per parameter and step',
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
    marks: [
      Plot.ruleY([0, 100], { strokeDasharray: '5 4', strokeOpacity: 0.7 }),
      Plot.text(['one peer alone', 'DDP'], { y: [0, 100], frameAnchor: 'right', dy: -9 }),
      Plot.ruleX(MODELS, { x: 'bits', strokeOpacity: 0.25 }),
      Plot.text(MODELS, { x: 'bits', y: () => 14, text: 'label', textAnchor: 'start', dx: 5, fontSize: 11 }),
      Plot.line(points, { x: 'bits', y: 'gain', stroke: 'title', strokeWidth: 1.5 }),
      Plot.dot(points, { x: 'bits', y: 'gain', fill: 'title', r: 5 }),
      titles.map((title, line) =>
        Plot.text([title], {
          frameAnchor: 'top-right',
          dx: 24,
          dy: 20 * line,
          textAnchor: 'start',
          fill: COLORS[line]!,
        }),
      ),
    ],
  });
  const style = 'background: #fff; color: #1c2330; font: 13px system-ui, sans-serif';
  return `${svg.outerHTML.replace('<svg ', `<svg xmlns="http://www.w3.org/2000/svg" style="${style}" `)}\n`;
}
