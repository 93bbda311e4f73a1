/** Stores a run's settings in its folder, and reads them again to repeat it. */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import type { RunFolder } from '../../runner/local/run-folder.ts';
import { changedInputs, readInputs, readSettings, writeInputs } from '../../runner/local/run-inputs.ts';
import { check } from '../../src/config/check.ts';
import { SIMULATION_FILE, type Simulation, simulationSchema } from '../../src/config/simulation.ts';
import { withoutSource } from '../../src/methods/method-code.ts';
import { configError } from '../../src/support/errors.ts';
import { tokenizerCandidates } from '../data/text/text.ts';
import type { Manifest } from '../manifest.ts';
import { START_FILE } from '../resolver/manifest.ts';
import { upgradeSimulation } from '../upgrade-manifest.ts';
import { methodsFiles, readRunnableManifest } from './methods-file.ts';
import type { PreparedRun } from './prepared-run.ts';

export const MANIFEST_FILE = 'manifest.json';

/** Returns the user's files and folders that a run may read. */
export function dataPathsOf({ data: { path, paths, testPath, tokens } }: Manifest): string[] {
  return [paths ?? path ?? [], testPath ?? [], tokens && path ? tokenizerCandidates(tokens, path) : []].flat();
}

/** Writes a run's settings and the fingerprints of its inputs. Returns the path of the manifest. Throws CONFIG_INVALID. */
export async function storeRun(
  folder: RunFolder,
  { manifest, startFile, simulation, processes }: PreparedRun,
): Promise<string> {
  if (startFile !== null) await folder.write(START_FILE, startFile);
  for (const [name, content] of methodsFiles(manifest)) await folder.write(name, content);
  const manifestFile = await folder.writeJson(MANIFEST_FILE, withoutSource(manifest));
  if (simulation !== null) await folder.writeJson(SIMULATION_FILE, simulation);
  const settings = [MANIFEST_FILE, SIMULATION_FILE];
  await writeInputs(folder, { processes, settings, paths: dataPathsOf(manifest) });
  return manifestFile;
}

export interface StoredRun extends PreparedRun {
  /** See `changedInputs`. */
  readonly changed: readonly string[];
}

/**
 * Throws CONFIG_INVALID.
 *
 * @param dataPath Where the run's data is now, if it has moved.
 */
export async function readStoredRun(folder: string, dataPath?: string): Promise<StoredRun> {
  const stored = await readRunnableManifest(join(folder, MANIFEST_FILE));
  const { start, data } = stored;
  if (dataPath !== undefined && data.paths !== undefined)
    throw configError(
      '--data',
      'cannot replace a list of paths',
      `change data.paths in ${join(folder, MANIFEST_FILE)}`,
    );
  if (start !== null && !existsSync(start.path))
    throw configError('start', `${start.path} does not exist`, "copy the run's whole folder");
  const path = dataPath === undefined ? data.path : resolve(dataPath);
  if (path !== null && !existsSync(path))
    throw configError('data.path', `${path} does not exist`, 'pass the new path of the data as --data');
  const inputs = readInputs(folder);
  if (inputs !== null && SIMULATION_FILE in inputs.settings && !existsSync(join(folder, SIMULATION_FILE)))
    throw configError('simulation', `${join(folder, SIMULATION_FILE)} does not exist`, "copy the run's whole folder");
  return {
    manifest: { ...stored, start: start && { ...start, path: START_FILE }, data: { ...data, path } },
    startFile: start && (await readFile(start.path)),
    simulation: readSimulation(folder),
    processes: inputs?.processes ?? null,
    ignored: [],
    changed: changedInputs(folder, inputs, new Map(data.path && path ? [[data.path, path]] : [])),
  };
}

function readSimulation(folder: string): Simulation | null {
  const json = readSettings(folder, SIMULATION_FILE);
  const name = join(folder, SIMULATION_FILE);
  return json === null
    ? null
    : check(simulationSchema, upgradeSimulation(json), { name, hint: (field) => `correct ${field} in ${name}` });
}
