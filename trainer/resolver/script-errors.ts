import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

interface SourceLocation {
  readonly file: string;
  readonly line: number;
  /** One-based. */
  readonly column: number;
}

/** Stack frames in this package are skipped, because the mistake is in the user's script. */
const own = fileURLToPath(new URL('../..', import.meta.url));

/**
 * Describes an error in a script in one line, with its file, line and column.
 *
 * @param script the file that failed to load, or null if its code failed after loading
 */
export function scriptProblem(error: unknown, script: string | null): string {
  if (!(error instanceof Error)) return String(error).split('\n')[0]!;
  // esbuild's columns are zero-based.
  const syntax = /^(.+):(\d+):(\d+): ERROR: (.+)$/m.exec(error.message);
  if (syntax) return at(syntax[4]!, { file: syntax[1]!, line: Number(syntax[2]), column: Number(syntax[3]) + 1 });
  const kind = error.name === 'Error' ? '' : `${error.name}: `;
  const problem = kind + error.message.split('\n')[0];
  const place = placeOfImport(error) ?? placeInStack(error) ?? (script === null ? null : placeOfSyntax(error, script));
  return at(problem, place);
}

function at(problem: string, place: SourceLocation | null): string {
  if (place === null) return problem;
  const near = relative(process.cwd(), place.file);
  return `${problem} (${near.startsWith('..') ? place.file : near}:${place.line}:${place.column})`;
}

/** Finds the line of a failed import. Node reports only the file. */
function placeOfImport({ message }: Error): SourceLocation | null {
  const [, name, file] = /^Cannot find \w+ '(.+?)' imported from (.+)$/m.exec(message) ?? [];
  if (name === undefined || file === undefined || !existsSync(file)) return null;
  const lines = readFileSync(file, 'utf8').split('\n');
  const line = lines.findIndex((text) => /\b(import|from)\b/.test(text) && text.includes(basename(name)));
  return line < 0 ? null : { file, line: line + 1, column: lines[line]!.search(/['"]/) + 1 };
}

function placeInStack({ stack = '' }: Error): SourceLocation | null {
  // For linking errors, Node starts the stack with the source line and a caret.
  const shown = /^(.+):(\d+)\n.*\n( *)\^/.exec(stack);
  if (shown) return { file: pathOf(shown[1]!), line: Number(shown[2]), column: shown[3]!.length + 1 };
  for (const [, where, line, column] of stack.matchAll(/^ +at (?:.*\()?(.+):(\d+):(\d+)\)?$/gm)) {
    const file = pathOf(where!);
    const foreign = file.startsWith(own) || /[\\/]node_modules[\\/]/.test(file) || !existsSync(file);
    if (!foreign) return { file, line: Number(line), column: Number(column) };
  }
  return null;
}

function pathOf(where: string): string {
  return where.startsWith('file:') ? fileURLToPath(where.replace(/\?.*$/, '')) : where;
}

/** Finds a JavaScript syntax error with esbuild, because Node does not report its position. */
function placeOfSyntax(error: Error, file: string): SourceLocation | null {
  if (!(error instanceof SyntaxError)) return null;
  try {
    const { transformSync } = createRequire(import.meta.resolve('tsx'))('esbuild');
    transformSync(readFileSync(file, 'utf8'), { loader: 'js', logLevel: 'silent' });
    return null;
  } catch (found) {
    const { location } = (found as { errors?: { location?: { line: number; column: number } }[] }).errors?.[0] ?? {};
    return location ? { file, line: location.line, column: location.column + 1 } : null;
  }
}
