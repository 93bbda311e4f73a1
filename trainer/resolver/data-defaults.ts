import { resolve } from 'node:path';
import { nodeDisk } from '../../src/system/disk.ts';
import { dataSources } from '../data/data-sources.ts';
import { firstReadable, kindsAt } from '../data/load.ts';
import { refuseEmptyPath } from '../data/refuse-empty-path.ts';
import { zooNames } from '../models/zoo.ts';
import { openAt } from './data.ts';
import type { ScenarioDefinition } from './define-scenario.ts';
import { savedModelOf } from './saved-model.ts';

/** The scenario of `murmur run --data` without a script. */
export const DATA_ONLY_SCENARIO: ScenarioDefinition = { name: 'data', limits: { epochs: 10 } };

/** Makes a scenario read this file or folder. Unless its kind of data has files, detects that. Throws DATA_MISSING. */
export async function withDataPath(definition: ScenarioDefinition, path: string): Promise<ScenarioDefinition> {
  refuseEmptyPath('--data', path);
  const { data = {} } = definition;
  const source = dataSources.get(data.kind ?? 'digits');
  if (source?.files !== null) return { ...definition, data: { ...data, path } };
  const kinds = await kindsAt(path, nodeDisk, '--data');
  const open = (kind: string) => openAt({ kind, path: resolve(path), train: null, test: null }, 0);
  const kind = kinds.length === 1 ? kinds[0]! : (await firstReadable(kinds, open)).name;
  // The sample counts were those of the generated data.
  const counts = data.kind === undefined ? {} : { train: null, test: null };
  return { ...definition, data: { ...data, ...counts, kind: kind as typeof data.kind, path } };
}

/** Makes the model of a `.mur` file in `start` the default. A built-in one keeps its name, and so its training defaults. */
export async function withSavedModel(
  definition: ScenarioDefinition,
  workingFolder: string,
): Promise<ScenarioDefinition> {
  const { model, start } = definition;
  if (model != null || typeof start !== 'string' || start === 'weights') return definition;
  const saved = await savedModelOf({ start, model: '' }, workingFolder);
  if (saved?.file === undefined) return definition;
  return { ...definition, model: zooNames.includes(saved.model.name) ? saved.model.name : saved.file };
}
