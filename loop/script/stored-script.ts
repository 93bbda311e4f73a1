/** Stores a script's scenario in its run's folder, and reads it again to repeat the run. */
import { resolve } from 'node:path';
import { statsOf } from '../../runner/local/file-stamps.ts';
import { localModules } from '../../runner/local/local-modules.ts';
import type { RunFolder } from '../../runner/local/run-folder.ts';
import { changedInputs, readInputs, readSettings, writeInputs } from '../../runner/local/run-inputs.ts';
import { configError } from '../../src/support/errors.ts';
import { hasCommand, type ScriptScenario, type ScriptScenarioDefinition } from './script-scenario.ts';
import { isStrategyFile } from './strategies.ts';

export const SCENARIO_FILE = 'scenario.json';

/** Writes the scenario. Call it again with a step time that has been measured. Throws CONFIG_INVALID. */
export async function storeScenario(
  folder: RunFolder,
  { target, simulation, ...scenario }: ScriptScenario,
): Promise<void> {
  await folder.writeJson(SCENARIO_FILE, {
    ...scenario,
    ...(target && { target }),
    ...(scenario.mode === 'simulated' && { simulation }),
  });
}

/** Writes the scenario, and the fingerprints of the script's modules and of the files that its arguments name. */
export async function storeScript(folder: RunFolder, scenario: ScriptScenario): Promise<void> {
  await storeScenario(folder, scenario);
  const { command, mode, simulation, strategy } = scenario;
  const working = process.cwd();
  const named = [...command.slice(1), ...[strategy].filter(isStrategyFile)].map((word) =>
    resolve(word.replace(/^[\w.-]+=/, '')),
  );
  const paths = [...localModules(command, working), ...named.filter((path) => statsOf(path)?.isFile())];
  const settings = mode === 'simulated' && simulation.step.ms === 'measured' ? [] : [SCENARIO_FILE];
  await writeInputs(folder, { processes: null, working, settings, paths });
}

export interface StoredScript {
  readonly definition: ScriptScenarioDefinition;
  /** The folder in which the script ran, if this machine has it. */
  readonly working: string | null;
  /** See `changedInputs`. */
  readonly changed: readonly string[];
}

/** Throws CONFIG_INVALID. */
export function readStoredScript(folder: string): StoredScript {
  const definition = readSettings(folder, SCENARIO_FILE);
  if (!hasCommand(definition))
    throw configError('command', `is missing in ${resolve(folder, SCENARIO_FILE)}`, 'restore that file from a copy');
  const inputs = readInputs(folder);
  const working = inputs?.working !== undefined && statsOf(inputs.working)?.isDirectory() ? inputs.working : null;
  return { definition, working, changed: changedInputs(folder, inputs) };
}
