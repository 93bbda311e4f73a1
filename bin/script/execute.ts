import { reportScript, runScript } from '../../loop/run/run-script.ts';
import type { ScriptComponents } from '../../loop/script/script-run.ts';
import { resolveScriptScenario, type ScriptScenarioDefinition } from '../../loop/script/script-scenario.ts';
import { INTERRUPTED } from '../../runner/results/workload.ts';
import { exitStatus, printReport } from '../exit-status.ts';
import { printNotice } from '../output.ts';
import { stopOnSignals } from '../stop-on-signals.ts';

/** Runs an action that Ctrl-C can stop. With `json`, the copies' output goes to standard error. */
export async function withScriptComponents<T>(
  json: boolean,
  action: (components: ScriptComponents) => Promise<T>,
): Promise<T> {
  using stop = stopOnSignals();
  const output = { stdout: json ? process.stderr : process.stdout, stderr: process.stderr };
  return await action({ output, notify: printNotice, signal: stop.signal });
}

/**
 * Runs copies of a script on this machine, prints their summary, and returns the exit status.
 *
 * @param check Called with the folder of a run that has succeeded. It may replace the exit status.
 */
export function executeLocally(
  definition: ScriptScenarioDefinition,
  { out, json = false }: { out: string; json?: boolean },
  check?: (folder: string, status: number) => Promise<number>,
): Promise<number> {
  const scenario = resolveScriptScenario(definition);
  const { target } = scenario;
  return withScriptComponents(json, async (components) => {
    const run = await runScript(components, scenario, out);
    const reported = await reportScript(run, target);
    const status = printReport(reported, components.signal.aborted ? INTERRUPTED : reported.problem, json);
    return status === exitStatus.failed || check === undefined ? status : check(run.folder.path, status);
  });
}
