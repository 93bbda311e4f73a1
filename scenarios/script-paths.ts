import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { zooNames } from '../trainer/models/zoo.ts';
import type { ScenarioDefinition } from './define-scenario.ts';

/** Fields that can hold a path, each with the values that are keywords instead. */
type PathFields = Readonly<Record<string, readonly string[]>>;

const SCENARIO_PATHS: PathFields = { model: zooNames, start: ['weights'] };
const DATA_PATHS: PathFields = { path: [], testPath: [], tokens: ['characters', 'bytes'] };

/**
 * Resolves a relative path against the script's folder if the file exists there and not in the working folder. All
 * other paths stay as written, so the error for a missing file refers to the working folder.
 */
export function withPathsBesideScript(definition: ScenarioDefinition, scriptFolder: string): ScenarioDefinition {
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
