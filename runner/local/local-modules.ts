import { readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { statsOf } from './file-stamps.ts';

const SOURCE = /\.(py|[cm]?[jt]s|sh)$/;
/** A larger file is generated, and its imports are not followed. */
export const MAX_SOURCE_BYTES = 1 << 20;

/**
 * Returns the absolute paths of the scripts that a command names, and of the modules beside them that they import. It reads
 * import statements, so it misses a module whose name is computed.
 *
 * @param moreRoots Other folders in which Python looks for modules.
 */
export function localModules(command: readonly string[], folder: string, moreRoots: readonly string[] = []): string[] {
  const isFile = (path: string) => statsOf(path)?.isFile() === true;
  const named = command.flatMap((word, index) =>
    command[index - 1] === '-m'
      ? pythonFiles(folder, `${word}.__main__`)
      : [resolve(folder, word), resolve(folder, word, '__main__.py')],
  );
  const found = new Set(named.filter((path) => SOURCE.test(path) && isFile(path)));
  const roots = [folder, join(folder, 'src'), ...[...found].map(dirname), ...moreRoots];
  for (const file of found) {
    if (statsOf(file)!.size > MAX_SOURCE_BYTES) continue;
    for (const path of importsOf(file, roots)) if (isFile(path)) found.add(path);
  }
  return [...found];
}

function importsOf(file: string, roots: readonly string[]): string[] {
  const text = readFileSync(file, 'utf8');
  if (file.endsWith('.sh'))
    return text
      .split(/[\s'"]+/)
      .filter((word) => SOURCE.test(word))
      .flatMap((word) => roots.map((root) => resolve(root, word)));
  if (!file.endsWith('.py')) {
    const paths = [...text.matchAll(/\b(?:from|import|require)[ (]*['"](\.[^'"\n]*)['"]/g)].map(([, path]) =>
      resolve(dirname(file), path!),
    );
    return paths.flatMap((path) => [
      path,
      path.replace(/js$/, 'ts'),
      ...['.ts', '.js', '/index.ts', '/index.js'].map((end) => path + end),
    ]);
  }
  const statements = text
    .replaceAll(/\\\r?\n|#.*/g, ' ')
    .matchAll(/\b(?:from +(\.*)([\w.]*) +)?import +(\([^()]*\)|[^;\n]*)/g);
  return [...statements].flatMap(([, dots, parent, names]) => {
    const bases = dots ? [resolve(file, '../'.repeat(dots.length))] : roots;
    const modules = names!.split(',').map((name) => `${parent ?? ''}.${/[\w.]+/.exec(name)?.[0] ?? ''}`);
    return bases.flatMap((base) => modules.flatMap((name) => pythonFiles(base, name)));
  });
}

/** Returns where a module and its parent packages may be. */
function pythonFiles(base: string, name: string): string[] {
  const parts = name.split('.').filter(Boolean);
  return parts.flatMap((_, index) =>
    ['.py', '/__init__.py'].map((end) => resolve(base, parts.slice(0, index + 1).join('/') + end)),
  );
}
