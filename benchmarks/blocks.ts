import { readFile, writeFile } from 'node:fs/promises';

/** The content of a block that has no results. */
export const NOT_MEASURED = 'Not measured yet.';

/** Replaces the text between `<!-- NAME -->` and `<!-- end of NAME -->` in a page. */
export function withBlock(page: string, name: string, text: string): string {
  const begin = `<!-- ${name} -->`;
  const from = page.indexOf(begin);
  const to = page.indexOf(`<!-- end of ${name} -->`);
  if (from < 0 || to < from) throw new Error(`the page has no block ${name}`);
  return `${page.slice(0, from + begin.length)}\n${text}\n${page.slice(to)}`;
}

/** Formats rows as a Markdown table. The first row is the header. */
export function markdownTable([titles, ...rows]: readonly (readonly string[])[]): string {
  return [titles!, titles!.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

/** Replaces a marked block in a file. */
export async function fillBlock(file: string, name: string, text: string): Promise<void> {
  await writeFile(file, withBlock(await readFile(file, 'utf8'), name, text));
}
