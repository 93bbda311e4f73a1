import { requireLogged } from '../../runner/script/results/logged-target.ts';
import { type ReportedScript, reportScript, runScript } from '../../runner/script/run-script.ts';
import type { ScriptComponents } from '../../runner/script/script-run.ts';
import {
  resolveScriptScenario,
  type ScriptScenario,
  type ScriptScenarioDefinition,
} from '../../scenarios/script-scenario.ts';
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

/** Prints the summary of a run, and returns the exit status. */
export function printScript(
  { summary, reportFile, remarks, metrics, problem }: ReportedScript,
  { target, json, isInterrupted }: Pick<ScriptScenario, 'target'> & { json: boolean; isInterrupted: boolean },
): number {
  for (const remark of remarks) printNotice(remark);
  const status = printOwnLoopSummary(summary, reportFile, json);
  const failure = isInterrupted ? 'the run was interrupted' : problem;
  if (failure !== null) {
    printNotice(failure);
    return exitStatus.failed;
  }
  if (target !== null) requireLogged(target, metrics);
  return status;
}

/** Runs copies of a script on this machine, prints their summary, and returns the exit status. */
export function executeLocally(
  definition: ScriptScenarioDefinition,
  { out, json = false }: { out: string; json?: boolean },
): Promise<number> {
  const scenario = resolveScriptScenario(definition);
  const { target } = scenario;
  return withScriptComponents(json, async (components) => {
    const reported = await reportScript(await runScript(components, scenario, out), target);
    return printScript(reported, { target, json, isInterrupted: components.signal.aborted });
  });
}
