import { relative } from 'node:path';
import { localModules } from '../../runner/local/local-modules.ts';
import { sourceDigest } from '../../runner/ssh/agent/check-script.ts';
import type { LaunchedWorkload } from '../../runner/ssh/launched-workload.ts';
import { RESUMED_VARIABLE } from '../../src/system/supervision.ts';
import { RUN_PLACEHOLDER } from '../process/loop-options.ts';
import { copyVariables } from '../script/copy-environments.ts';
import { runNameOf, type ScriptScenario } from '../script/script-scenario.ts';

/** @param workdir The script's folder on the hosts, or null for the default. */
export function launchedScript(scenario: ScriptScenario, workdir: string | null): LaunchedWorkload {
  const { command, target } = scenario;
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
