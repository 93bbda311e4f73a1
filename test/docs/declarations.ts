import { readFileSync } from 'node:fs';

/** An exported name and the module that it is re-exported from. */
interface ReExport {
  readonly name: string;
  readonly from: URL;
}

const DOC_COMMENT = String.raw`/\*\*(?:(?!\*/)[^])*\*/\n`;

/** Lists a module's `export { ... } from` statements. The text is matched, so it must be formatted by Biome. */
export function reExportsOf(module: URL): ReExport[] {
  const statements = readFileSync(module, 'utf8').matchAll(/^export (?:type )?\{([^}]*)\} from '([^']+)';/gm);
  return [...statements].flatMap(([, names, path]) =>
    names!
      .split(',')
      .map((name) => name.trim().replace(/^type /, ''))
      .filter((name) => name !== '')
      .map((name) => ({ name, from: new URL(path!, module) })),
  );
}

/** Returns an export's doc comment and declaration, without function bodies or private members. */
export function declarationOf({ name, from }: ReExport): string {
  const source = readFileSync(from, 'utf8');
  const start = new RegExp(`^(${DOC_COMMENT})?export (?=(?:async )?(function|class|interface|type) ${name}\\b)`, 'm');
  const match = start.exec(source);
  if (match === null) {
    const reExport = reExportsOf(from).find((each) => each.name === name);
    if (reExport === undefined) throw new Error(`${from.pathname} has no function, class or type named ${name}`);
    return declarationOf(reExport);
  }
  const [head, comment = '', kind] = match;
  // A declaration ends at the next unindented statement or comment.
  const code = source
    .slice(match.index + head.length)
    .split(/\n(?=[\w/])/)[0]!
    .trimEnd();
  const overloads = source.match(new RegExp(`(?<=^export )function ${name}\\((?:\\n(?: {2}.*\\n)+\\))?.*;$`, 'gm'));
  if (overloads !== null) return comment + overloads.join('\n');
  if (kind === 'function') return `${comment}${code.split(/ \{\n(?= {2}(?!readonly ))/)[0]};`;
  return comment + (kind === 'class' ? publicMembersOf(code) : code);
}

function publicMembersOf(code: string): string {
  return code
    .replaceAll(/ \{\n(?: {4}.*\n|\n)* {2}\}$/gm, ';')
    .replaceAll(new RegExp(`^(?: {2}${DOC_COMMENT})? {2}(?:readonly |async |get )?(?:#|constructor).*\n`, 'gm'), '')
    .replaceAll(/^ {2}\/\*\* @deprecated .*\n.*\n/gm, '')
    .replaceAll(/\n{2,}/g, '\n');
}
