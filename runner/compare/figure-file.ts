/** Renders a figure as an SVG file, which has its own title, legend and background. */
import { printable } from '../../src/support/printable.ts';
import { dashes, type Figure, type LegendItem, renderFigure, wide } from '../results/report/figure.ts';
import { escapeHtml } from '../results/report/page.ts';

/** In pixels. */
const PADDING = 12;
const LINE_HEIGHT = 20;
const SAMPLE_WIDTH = 26;
const CHARACTER_WIDTH = 7;

/**
 * Returns null if nothing was measured.
 *
 * @param subject What was compared, as a line below the title.
 */
export function figureFile(figure: Figure, subject: string): string | null {
  // The renderer writes attributes as HTML, which allows characters that XML does not.
  const plot = renderFigure({ ...figure, title: '', description: '' }, wide);
  if (plot === null) return null;
  const legend = legendOf(figure.legend);
  const top = PADDING + (2 + legend.lines) * LINE_HEIGHT;
  const width = wide.width + 2 * PADDING;
  const height = top + Number(/ height="([\d.]+)"/.exec(plot)![1]) + PADDING;
  // The plot's style sheet would resize it.
  const body = plot.replace(/<style>.*?<\/style>/s, '').replace('font-size="10"', 'font-size="12" overflow="visible"');
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img" color="#1c2330" fill="currentColor" font-family="system-ui, sans-serif" font-size="13" style="--plot-background: #fff">
<title>${textOf(figure.title)}</title>
<desc>${textOf(figure.description)}</desc>
<rect width="${width}" height="${height}" fill="#fff"/>
<text x="${PADDING}" y="${PADDING + LINE_HEIGHT * 0.75}" font-size="16" font-weight="600">${textOf(figure.title)}</text>
<text x="${PADDING}" y="${PADDING + LINE_HEIGHT * 1.75}">${textOf(subject)}</text>
<g transform="translate(${PADDING} ${PADDING + 2 * LINE_HEIGHT})">${legend.svg}</g>
<g transform="translate(${PADDING} ${top})">${body}</g>
</svg>
`;
}

function legendOf(items: readonly LegendItem[]): { svg: string; lines: number } {
  let [x, lines] = [Number.POSITIVE_INFINITY, 0];
  const drawn = items.map(({ label, color, dash }) => {
    const width = SAMPLE_WIDTH + CHARACTER_WIDTH * (label.length + 3);
    if (x + width > wide.width) [x, lines] = [0, lines + 1];
    const place = `translate(${x} ${(lines - 0.25) * LINE_HEIGHT})`;
    x += width;
    const pattern = dash && dashes[dash] ? ` stroke-dasharray="${dashes[dash]}"` : '';
    const sample = `<path d="M0 -4H${SAMPLE_WIDTH}" stroke="${color}" stroke-width="${dash ? 2 : 10}"${pattern}/>`;
    return `<g transform="${place}">${sample}<text x="${SAMPLE_WIDTH + CHARACTER_WIDTH}">${textOf(label)}</text></g>`;
  });
  return { svg: drawn.join(''), lines };
}

function textOf(text: string): string {
  return escapeHtml(printable(text));
}
