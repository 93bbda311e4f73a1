import { dashes, type Figure, type LegendItem, narrow, renderFigure, wide } from './figure.ts';
import { style } from './style.ts';

/** Wraps `body`, which must be HTML, in a self-contained page. */
export function page(title: string, body: string): string {
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>${escapeHtml(title)}</title>
<style>${style}</style>
</head>
<body>
${body}
</body>
</html>
`;
}

/** Escapes text for use in HTML elements and quoted attributes. */
export function escapeHtml(text: string): string {
  const entities: Record<string, string> = { '&': '&amp;', '<': '&lt;', '>': '&gt;', '"': '&quot;', "'": '&#39;' };
  return text.replace(/[&<>"']/g, (character) => entities[character]!);
}

/** Renders an HTML table from plain-text cells. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const heads = head.map((title) => `<th>${escapeHtml(title)}</th>`);
  const body = rows.map((cells) => `<tr>${cells.map((text) => `<td>${escapeHtml(text)}</td>`).join('')}</tr>`);
  const content = `<thead><tr>${heads.join('')}</tr></thead><tbody>${body.join('')}</tbody>`;
  return `<div class="wide"><table>${content}</table></div>`;
}

/** Renders a titled figure at both widths. The style sheet shows the one that fits the screen. */
export function figureSection(figure: Figure): string {
  const drawings = [wide, narrow].map((size) => renderFigure(figure, size));
  const body = drawings.includes(null)
    ? '<p>Nothing was measured.</p>'
    : `<figure><ul class="legend">${figure.legend.map(legendItem).join('')}</ul>
<div class="wide-only">${drawings[0]}</div><div class="narrow-only">${drawings[1]}</div></figure>`;
  return `<section><h2>${escapeHtml(figure.title)}</h2>
${body}</section>`;
}

function legendItem({ label, color, dash }: LegendItem): string {
  const sample =
    dash === undefined
      ? `<i style="background:${color}"></i>`
      : `<svg width="26" height="8" aria-hidden="true"><path d="M0 4H26" stroke="${color}" stroke-width="2"${
          dash === 'solid' ? '' : ` stroke-dasharray="${dashes[dash]}"`
        }/></svg>`;
  return `<li>${sample}${escapeHtml(label)}</li>`;
}

/** Renders labeled lines of plain text. */
export function definitionList(className: string, lines: readonly (readonly [label: string, text: string])[]): string {
  const items = lines.map(([label, text]) => `<dt>${escapeHtml(label)}</dt><dd>${escapeHtml(text)}</dd>`);
  return `<dl class="${className}">${items.join('')}</dl>`;
}
