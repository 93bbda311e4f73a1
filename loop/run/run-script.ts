import type { MergedLogs } from '../../runner/results/logs/merge-logs.ts';
import { readRun } from '../../runner/results/logs/read-run.ts';
import type { ReportedRun } from '../../runner/results/report-run.ts';
import { writeReport, writeSummary } from '../../runner/results/report-run.ts';
import type { LoggedTarget } from '../../src/config/metrics.ts';
import { linkedAbort } from '../../src/support/linked-abort.ts';
import type { OwnLoopSummary } from '../results/own-loop-summary.ts';
import { scriptWorkload } from '../results/script-workload.ts';
import { datedNameOf, inRunFolder, type ScriptComponents, type ScriptRun } from '../script/script-run.ts';
import type { ScriptScenario } from '../script/script-scenario.ts';
import { storeScript } from '../script/stored-script.ts';
import { execCopies } from './exec-copies.ts';

/** A run of a script with its summary and its report. */
export interface ReportedScript extends ReportedRun<OwnLoopSummary> {
  readonly events: MergedLogs['events'];
  /** Why the run has failed, or null if it has not. */
  readonly problem: string | null;
}

/** Runs a script on this machine, in a new folder in `out`. Throws CONFIG_INVALID, PEER_FAILED or TIMED_OUT. */
export function runScript(
  components: ScriptComponents,
  scenario: ScriptScenario,
  out: string,
  name = datedNameOf(scenario),
): Promise<ScriptRun> {
  return inRunFolder(out, name, async (folder) => {
    // The simulator is imported lazily, because it loads the whole engine.
    const run =
      scenario.mode === 'real' ? execCopies : (await import('../simulator/simulate-script.ts')).simulateScript;
    await storeScript(folder, scenario);
    // A comparison has one signal for all runs, on which their listeners would pile up.
    const stop = linkedAbort(components.signal);
    return run({ ...components, signal: stop.signal }, scenario, folder).finally(() => stop.abort());
  });
}

/** Writes the summary and the report of a run. Throws CONFIG_INVALID. */
export async function reportScript(
  { folder, copies, simulation, failure }: ScriptRun,
  target: LoggedTarget | null,
): Promise<ReportedScript> {
  const workload = scriptWorkload(target, simulation);
  const { metrics, events, remarks } = await readRun(workload, [folder.file('events.jsonl')]);
  const run = { workload, metrics, remarks, summary: workload.summarize(metrics, events) };
  await writeSummary(folder, run);
  const reportFile = await writeReport(folder, run);
  return {
    ...run,
    reportFile,
    events,
    problem: failure ?? folder.missing?.message ?? workload.problemOf(run.summary, copies),
  };
}
