import { relative } from 'node:path';
import { runNameOf, type ScriptScenario } from '../../scenarios/resolution/script-scenario.ts';
import { RESUMED_VARIABLE } from '../../src/system/supervision.ts';
import { localModules } from '../local/local-modules.ts';
import { RUN_PLACEHOLDER } from '../sidecar/loop-options.ts';
import { sourceDigest } from '../ssh/agent/check-script.ts';
import type { LaunchedWorkload } from '../ssh/launched-workload.ts';
import { copyVariables } from './copy-environments.ts';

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
