import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { registerHooks } from 'node:module';
import { dirname, extname, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { statsOf } from '../../runner/local/file-stamps.ts';
import { configError, isFailure, type MurmurError } from '../../src/support/errors.ts';
import { nearest } from '../../src/support/nearest-name.ts';
import { zooNames } from '../models/zoo.ts';
import type { ScenarioDefinition } from './define-scenario.ts';
import { scriptProblem } from './script-errors.ts';

/** Fields that can hold a path, each with the values that are keywords instead. */
type PathFields = Readonly<Record<string, readonly string[]>>;

const SCENARIO_PATHS: PathFields = { model: zooNames, start: ['weights'] };
const DATA_PATHS: PathFields = { path: [], testPath: [], tokens: ['characters', 'bytes'] };

/** `.js` in the built package, and `.ts` when running from source. */
const ownExtension = extname(import.meta.url);
const builtInFolder = new URL('../../scenarios/', import.meta.url);
const scriptExtensions = ['.ts', '.mts', '.js', '.mjs'];
const SCRIPT_URL = /^file:.*(\.ts|\?scenario)$/;
const OWN_ENTRY = {
  url: new URL(`../../api/index${ownExtension}`, import.meta.url).href,
  format: 'module',
  shortCircuit: true,
};

/** The names of the built-in scenarios. */
export async function builtInNames(): Promise<string[]> {
  const files = await readdir(builtInFolder);
  return files
    .filter((file) => file.endsWith(ownExtension) && !file.endsWith('.d.ts'))
    .map((file) => file.slice(0, -ownExtension.length))
    .sort();
}

/** The folder with the TypeScript sources of the built-in scenarios, which users may copy. */
export function builtInSources(): string {
  return fileURLToPath(ownExtension === '.ts' ? builtInFolder : new URL('../../../scenarios/', import.meta.url));
}

/**
 * Loads a built-in scenario by name, or a script by path. Throws CONFIG_INVALID if neither exists, or if the script
 * fails or exports no scenario.
 */
export async function loadScenario(nameOrFile: string): Promise<ScenarioDefinition> {
  const names = await builtInNames();
  if (names.includes(nameOrFile)) return importScenario(new URL(nameOrFile + ownExtension, builtInFolder));
  const file = resolve(nameOrFile);
  if (!statsOf(file)?.isFile()) throw notFound(nameOrFile, names);
  if (!scriptExtensions.includes(extname(file))) {
    throw unusable(nameOrFile, 'is not a script', `give a ${scriptExtensions.join(', ')} file`);
  }
  return withPathsBesideScript(await importUserScript(nameOrFile, file), dirname(file));
}

async function importUserScript(given: string, file: string): Promise<ScenarioDefinition> {
  // Loader hooks run in reverse order of registration, and tsx relies on ours to mark scripts as ES modules.
  resolveOwnName();
  if (file.endsWith('ts')) await readTypeScript();
  try {
    return await importScenario(new URL('?scenario', pathToFileURL(file)));
  } catch (error) {
    if (isFailure(error)) throw error;
    throw unusable(given, `failed to load: ${scriptProblem(error, file)}`, 'fix the script');
  }
}

async function importScenario(url: URL): Promise<ScenarioDefinition> {
  const module = (await import(url.href)) as { default?: unknown };
  if (module.default === null || typeof module.default !== 'object') {
    throw unusable(fileURLToPath(url), 'has no default export', 'add: export default defineScenario({ ... })');
  }
  return module.default as ScenarioDefinition;
}

let readsTypeScript = false;
let resolvesOwnName = false;

async function readTypeScript(): Promise<void> {
  if (readsTypeScript) return;
  readsTypeScript = true;
  (await import('tsx/esm/api')).register();
}

/**
 * Resolves `murmuration` to this package for scripts anywhere on disk, and treats scripts as ES modules even without a
 * package.json. Unlike tsx's `tsImport`, this does not load second copies of our modules.
 */
function resolveOwnName(): void {
  if (resolvesOwnName) return;
  resolvesOwnName = true;
  registerHooks({
    resolve(specifier, context, next) {
      if (specifier === 'murmuration') return OWN_ENTRY;
      const found = next(specifier, context);
      return SCRIPT_URL.test(found.url) ? { ...found, format: 'module' } : found;
    },
  });
}

function notFound(given: string, names: readonly string[]): MurmurError {
  const near = nearest(given, names);
  const known = `the built-in scenarios are ${names.join(', ')}`;
  return unusable(
    given,
    'is neither a built-in scenario nor a file',
    near === null ? known : `did you mean ${near}? ${known}`,
  );
}

function unusable(given: string, problem: string, hint: string): MurmurError {
  return configError(`scenario ${given}`, problem, hint);
}

/**
 * Resolves a relative path against the script's folder if the file exists there and not in the working folder. All
 * other paths stay as written, so the error for a missing file refers to the working folder.
 */
function withPathsBesideScript(definition: ScenarioDefinition, scriptFolder: string): ScenarioDefinition {
  const { data } = definition;
  const dataPaths = pathsBesideScript(data ?? {}, DATA_PATHS, scriptFolder);
  return {
    ...definition,
    ...pathsBesideScript(definition, SCENARIO_PATHS, scriptFolder),
    ...(Object.keys(dataPaths).length > 0 && { data: { ...data, ...dataPaths } }),
  };
}

function pathsBesideScript(
  section: Readonly<Record<string, unknown>>,
  fields: PathFields,
  scriptFolder: string,
): Record<string, unknown> {
  const found: Record<string, unknown> = {};
  for (const [field, keywords] of Object.entries(fields)) {
    const placed = (path: unknown) => {
      if (typeof path !== 'string' || path === '' || keywords.includes(path) || existsSync(path)) return path;
      const besideScript = resolve(scriptFolder, path);
      return existsSync(besideScript) ? besideScript : path;
    };
    const value = section[field];
    if (value !== undefined) found[field] = Array.isArray(value) ? value.map(placed) : placed(value);
  }
  return found;
}
