import { reportScript, runScript } from '../../runner/script/run-script.ts';
import type { ScriptComponents, ScriptRun } from '../../runner/script/script-run.ts';
import { requireLogged } from '../../runner/summary/logged-target.ts';
import type { ScriptScenario, ScriptScenarioDefinition } from '../../scenarios/script-scenario.ts';
import { resolveScriptScenario } from '../../scenarios/script-scenario.ts';
import { exitStatus, printOwnLoopSummary } from '../exit-status.ts';
import { printNotice } from '../output.ts';
import { stopOnSignals } from '../stop-on-signals.ts';

/** Runs an action that Ctrl-C can stop. With `json`, the copies' output goes to standard error. */
export async function withScriptComponents<T>(
  json: boolean,
  action: (components: ScriptComponents) => Promise<T>,
): Promise<T> {
  const { signal, release } = stopOnSignals();
  try {
    const output = { stdout: json ? process.stderr : process.stdout, stderr: process.stderr };
    return await action({ output, notify: printNotice, signal });
  } finally {
    release();
  }
}

/** Runs copies of a script, prints their summary, and returns the exit status. */
export function execute(
  { target }: ScriptScenario,
  json: boolean,
  run: (components: ScriptComponents) => Promise<ScriptRun>,
): Promise<number> {
  return withScriptComponents(json, async (components) => {
    const { summary, reportFile, remarks, metrics, ...reported } = await reportScript(await run(components), target);
    for (const remark of remarks) printNotice(remark);
    const status = printOwnLoopSummary(summary, reportFile, json);
    const problem = components.signal.aborted ? 'the run was interrupted' : reported.problem;
    if (problem !== null) {
      printNotice(problem);
      return exitStatus.failed;
    }
    if (target !== null) requireLogged(target, metrics);
    return status;
  });
}

/** Like `execute`, on this machine. */
export function executeLocally(
  definition: ScriptScenarioDefinition,
  { out, json = false }: { out: string; json?: boolean },
): Promise<number> {
  const scenario = resolveScriptScenario(definition);
  return execute(scenario, json, (components) => runScript(components, scenario, out));
}
