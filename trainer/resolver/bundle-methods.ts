/** Bundles the modules that define a run's own methods, so that threads and other machines can run them. */

import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { BuildFailure, Plugin } from 'esbuild';
import { exchangeConfigOf, resolveExchange } from '../../peer/strategies/exchange-settings.ts';
import { customName, type DefinedMethod, definedMethod, plainName } from '../../src/methods/defined-methods.ts';
import type { MethodKind } from '../../src/methods/definitions.ts';
import { codeChecksum, loadMethod, OWN_MODULE_HINT, RUNTIME_VARIABLE } from '../../src/methods/method-code.ts';
import { parameterValues } from '../../src/methods/parameters.ts';
import { configError } from '../../src/support/errors.ts';
import type { Manifest } from '../manifest.ts';
import { compressorsOf } from './define-methods.ts';

/**
 * Stands in for this package. esbuild removes a call of the empty `defineScenario` with its argument, so a scenario's
 * settings are not part of the code. Anything that builds a model gets an object that does nothing.
 */
const RUNTIME = `
  export const { strategy: defineStrategy, pruner: definePruner, quantizer: defineQuantizer, topK } = ${RUNTIME_VARIABLE};
  export function defineScenario() {}
  const inert = new Proxy(function () {}, { get: () => inert, apply: () => inert, construct: () => inert });
  export { inert as tf, inert as network, inert as transformer };`;

const runtimePlugin: Plugin = {
  name: 'murmuration',
  setup(build) {
    build.onResolve({ filter: /^murmuration$/ }, () => ({ path: 'runtime', namespace: 'murmuration' }));
    build.onLoad({ filter: /./, namespace: 'murmuration' }, () => ({ contents: RUNTIME }));
  },
};

/** Like an imported module, a bundle does not change while the process runs. */
const bundles = new Map<string, Promise<string>>();

/** Returns the manifest with the code of the user's methods that it names, if any. Throws CONFIG_INVALID. */
export async function withMethodCode(manifest: Manifest): Promise<Manifest> {
  const methods = methodsOf(manifest);
  if (methods.length === 0) return manifest;
  const source = await bundleOf(methods);
  const code = { sha256: codeChecksum(source), source };
  for (const { kind, definition } of methods) loadMethod(kind, definition.name, code);
  const marked = (kind: MethodKind, name: string) => (definedMethod(kind, name) ? customName(name) : name);
  const { exchange, compression } = manifest;
  const strategy = marked('strategy', exchange.strategy);
  const compressors = methods.filter(({ kind }) => kind !== 'strategy');
  const values = compressors.map(({ definition }) => parameterValues(compression, definition.parameters));
  const parameters = values.some((each) => Object.keys(each).length > 0) && {
    parameters: Object.assign({}, ...values),
  };
  const names = (['pruner', 'quantizer'] as const).flatMap((kind) => {
    const given = compression[kind];
    if (given === undefined || !compression.enabled) return [];
    return [[kind, Array.isArray(given) ? given.map((name) => marked(kind, name)) : marked(kind, given)]];
  });
  return {
    ...manifest,
    // What a user's strategy fixes becomes a setting, so that the manifest can be read without its code.
    exchange: strategy === exchange.strategy ? exchange : resolveExchange({ ...exchangeConfigOf(exchange), strategy }),
    compression: { ...compression, ...Object.fromEntries(names), ...parameters },
    code,
  };
}

/** Returns the bundle for a planned run from the scripts that are loaded, or null if they define none of its methods. */
export async function sourceOfMethods(manifest: Manifest): Promise<string | null> {
  const methods = methodsOf(manifest);
  return methods.length === 0 ? null : bundleOf(methods);
}

function methodsOf({ exchange, compression }: Manifest): DefinedMethod[] {
  const strategy = definedMethod('strategy', plainName(exchange.strategy));
  return [...(strategy ? [strategy] : []), ...(compression.enabled ? compressorsOf(compression) : [])];
}

function bundleOf(methods: readonly DefinedMethod[]): Promise<string> {
  const modules = [...new Set(methods.map(({ module }) => module))];
  return bundles.getOrInsertComputed(modules.join('\n'), () => bundle(modules.map(pathOf)));
}

function pathOf(module: string): string {
  return module.startsWith('file:') ? fileURLToPath(module) : module.replace(/\?.*/, '');
}

async function bundle(files: readonly string[]): Promise<string> {
  const unusable = (problem: string) =>
    configError('methods', `cannot be sent to the peers: ${problem}`, OWN_MODULE_HINT);
  const main = files.find((file) => !/\.[cm]?[jt]s$/.test(file) || isMainScript(file));
  if (main !== undefined) throw unusable(`they are defined in the main script, ${basename(main)}`);
  const { build } = await import('esbuild');
  const folder = dirname(files[0]!);
  try {
    const { outputFiles } = await build({
      stdin: { contents: files.map((file) => `import ${JSON.stringify(file)};`).join(''), resolveDir: folder },
      absWorkingDir: folder,
      bundle: true,
      write: false,
      platform: 'node',
      format: 'iife',
      // Minified identifiers would depend on the text of the whole file.
      minifySyntax: true,
      minifyWhitespace: true,
      sourcemap: 'inline',
      sourcesContent: false,
      // Otherwise, "sideEffects": false in the user's package.json would drop the modules.
      ignoreAnnotations: true,
      tsconfigRaw: {},
      define: { 'import.meta': JSON.stringify({ url: 'file:///', dirname: '.' }) },
      logLevel: 'silent',
      plugins: [runtimePlugin],
    });
    return outputFiles[0]!.text;
  } catch (error) {
    const [first] = (error as Partial<BuildFailure>).errors ?? [];
    if (first === undefined) throw error;
    const problem = first.text.replace(/^(Top-level await) .*/, '$1 is not supported');
    throw unusable(`${problem} (${first.location?.file}:${first.location?.line})`);
  }
}

function isMainScript(file: string): boolean {
  const [, script] = process.argv;
  return script !== undefined && existsSync(script) && realpathSync(script) === realpathSync(file);
}
