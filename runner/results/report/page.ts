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

/** Renders a titled figure at both widths, or nothing if it is empty. The style sheet shows the one that fits the screen. */
export function figureSection(figure: Figure): string {
  const drawings = [wide, narrow].map((size) => renderFigure(figure, size));
  if (drawings.includes(null)) return '';
  return `<section><h2>${escapeHtml(figure.title)}</h2>
<figure><ul class="legend">${figure.legend.map(legendItem).join('')}</ul>
<div class="wide-only">${drawings[0]}</div><div class="narrow-only">${drawings[1]}</div></figure></section>`;
}

/** Folds figures away under one title, and names the empty ones. */
export function foldedFigures(title: string, figures: readonly Figure[]): string {
  const sections = figures.map(figureSection);
  const empty = figures.filter((_, index) => sections[index] === '').map((figure) => figure.title);
  const note = empty.length === 0 ? '' : `<p>${escapeHtml(`Nothing was measured for: ${empty.join('; ')}.`)}</p>`;
  return `<details><summary>${escapeHtml(title)}</summary>\n${sections.join('\n')}\n${note}</details>`;
}

/** Renders the warnings with which a page opens, or nothing if there are none. */
export function warningList(warnings: readonly string[]): string {
  const items = warnings.map((text) => `<li><strong>Warning:</strong> ${escapeHtml(text)}</li>`);
  return items.length === 0 ? '' : `<ul class="warnings">${items.join('')}</ul>`;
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
