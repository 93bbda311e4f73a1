import * as Plot from '@observablehq/plot';
import { parseHTML } from 'linkedom';

/** These colors are readable on white and distinguishable with color blindness. */
export const COLORS = ['#0072b2', '#d55e00', '#009e73', '#cc79a7', '#555555'];

/** Renders a plot with a white background, so that it is readable on dark pages. */
export function svgOf(options: Plot.PlotOptions): string {
  const { document } = parseHTML('<!doctype html><html><body></body></html>');
  const svg = Plot.plot({ document: document as never, ...options });
  const style = 'background: #fff; color: #1c2330; font: 13px system-ui, sans-serif';
  return `${svg.outerHTML.replace('<svg ', `<svg xmlns="http://www.w3.org/2000/svg" style="${style}" `)}\n`;
}
