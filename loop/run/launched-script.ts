import { relative } from 'node:path';
import { sourceDigest } from '../../runner/launch/host/check-script.ts';
import type { LaunchedWorkload } from '../../runner/launch/launched-workload.ts';
import { localModules } from '../../runner/local/local-modules.ts';
import { configError } from '../../src/support/errors.ts';
import { RESUMED_VARIABLE } from '../../src/system/supervision.ts';
import { RUN_PLACEHOLDER } from '../process/loop-options.ts';
import { copyVariables } from '../script/copy-environments.ts';
import { withParameters } from '../script/parameters.ts';
import { runNameOf, type ScriptScenario } from '../script/script-scenario.ts';
import { OWN_STRATEGY } from '../script/strategies.ts';

/** @param workdir The script's folder on the hosts, or null for the default. */
export function launchedScript(scenario: ScriptScenario, workdir: string | null): LaunchedWorkload {
  const { command, target, strategy } = withParameters(scenario);
  if (strategy !== OWN_STRATEGY)
    throw configError('strategy', `${strategy} runs only in the simulator`, `launch the script with ${OWN_STRATEGY}`);
  const folder = process.cwd();
  const sources = Object.fromEntries(
    localModules(command, folder).map((file) => [relative(folder, file), sourceDigest(file)]),
  );
  return {
    name: runNameOf(scenario),
    settingsFiles: {},
    target,
    program: { kind: 'script', command, workdir, folder, sources: Object.keys(sources) },
    sources,
    files: new Map(),
    inputsOf: () => [],
    invocationOf: ({ shard, state, isResumed }) => ({
      command,
      variables: {
        ...copyVariables(scenario, shard),
        MURMUR_STATE: `${state}/run-${RUN_PLACEHOLDER}`,
        ...(isResumed && { [RESUMED_VARIABLE]: '1' }),
      },
    }),
  };
}
