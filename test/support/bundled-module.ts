import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

/** Packages of the older kind look for others with it. */
const banner = `import { createRequire as requireFrom } from 'node:module'; globalThis.require = requireFrom(import.meta.url);`;

/** Makes one JavaScript file of a module and all that it imports, and returns its path: Node starts it five times as fast as its sources. */
export async function bundledModule(source: URL, folder: string): Promise<string> {
  const outfile = join(folder, `${basename(source.pathname, '.ts')}.mjs`);
  const common = { bundle: true, platform: 'node', format: 'esm', target: 'node26', logLevel: 'warning' } as const;
  await build({ ...common, entryPoints: [fileURLToPath(source)], outfile, banner: { js: banner } });
  return outfile;
}
