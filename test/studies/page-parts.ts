import { type Figure, renderFigure, wide } from '../../runner/report/figure.ts';

/** Renders a figure as an SVG file with its own colors, because an embedded image inherits none from the page. */
export function standAlone(figure: Figure): string {
  const style = 'background: #fff; color: #1c2330; font: 12px system-ui, sans-serif';
  return `${renderFigure(figure, wide)!.replace('<svg ', `<svg xmlns="http://www.w3.org/2000/svg" style="${style}" `)}\n`;
}

/** Formats a Markdown table. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) => `| ${cells.join(' | ')} |`;
  return [line(head), line(head.map(() => '---')), ...rows.map(line)].join('\n');
}
