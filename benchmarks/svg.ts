import * as Plot from '@observablehq/plot';
import { parseHTML } from 'linkedom';

/**
 * A system has the same color in every plot. The colors are readable on white and distinguishable with color blindness.
 * `all-reduce` is the built-in trainer's version of DDP.
 */
const SYSTEM_COLORS: Readonly<Record<string, string>> = {
  Murmuration: '#0072b2',
  'one machine': '#555555',
  DDP: '#d55e00',
  'all-reduce': '#d55e00',
  'parameter server': '#8c6d31',
  Ako: '#56b4e9',
  SparseLoCo: '#009e73',
  DiLoCo: '#cc79a7',
  DGC: '#e69f00',
  PowerSGD: '#8c6d31',
};

export function colorOf(title: string): string {
  const color = SYSTEM_COLORS[title];
  if (color === undefined) throw new Error(`the system ${title} has no color`);
  return color;
}

/** Renders a plot with a white background, so that it is readable on dark pages. */
export function svgOf(options: Plot.PlotOptions): string {
  const { document } = parseHTML('<!doctype html><html><body></body></html>');
  const svg = Plot.plot({ document: document as never, ...options });
  const style = 'background: #fff; color: #1c2330; font: 13px system-ui, sans-serif';
  return `${svg.outerHTML.replace('<svg ', `<svg xmlns="http://www.w3.org/2000/svg" style="${style}" `)}\n`;
}
