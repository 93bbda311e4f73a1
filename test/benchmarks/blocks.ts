/** A page whose block of this name holds other text: what stands between `<!-- NAME -->` and `<!-- end of NAME -->`. */
export function withBlock(page: string, name: string, text: string): string {
  const [begin, end] = [`<!-- ${name} -->`, `<!-- end of ${name} -->`];
  const [from, to] = [page.indexOf(begin), page.indexOf(end)];
  if (from < 0 || to < from) throw new Error(`the page has no block ${name}`);
  return `${page.slice(0, from + begin.length)}\n${text}\n${page.slice(to)}`;
}

/** In Markdown; the first row has the titles. */
export function tableOf([titles, ...rows]: readonly (readonly string[])[]): string {
  return [titles!, titles!.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}
