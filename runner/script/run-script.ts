import type { LoggedTarget, ScriptScenario } from '../../scenarios/script-scenario.ts';
import { formatList } from '../../src/support/format.ts';
import { linkedAbort } from '../../src/support/linked-abort.ts';
import type { RunMetrics } from '../events/run-metrics.ts';
import type { MergedLogs } from '../results/logs/merge-logs.ts';
import { ownLoopIn } from '../results/logs/own-loop-logs.ts';
import { readLog } from '../results/logs/read-log.ts';
import type { ReportedOwnLoop } from '../results/report-own-loop.ts';
import type { PeerEnding } from '../results/summary/endings.ts';
import { exitText } from '../results/summary/summary-lines.ts';
import { execCopies } from './exec-copies.ts';
import type { OwnLoopSummary } from './results/own-loop-summary.ts';
import { datedNameOf, type EndedCopy, inRunFolder, type ScriptComponents, type ScriptRun } from './script-run.ts';

/** A run of a script with its summary and its report. */
export interface ReportedScript extends ReportedOwnLoop {
  readonly metrics: RunMetrics;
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
      scenario.mode === 'real' ? execCopies : (await import('./simulation/simulate-script.ts')).simulateScript;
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
  // Imported lazily, because the charting library is slow to load.
  const { writeOwnLoopResults } = await import('../results/report-own-loop.ts');
  const logged = ownLoopIn([await readLog(folder.file('events.jsonl'))]);
  const reported = await writeOwnLoopResults(folder, logged, target, simulation);
  return {
    ...reported,
    metrics: logged.metrics,
    events: logged.merged.events,
    problem: failure ?? folder.missing?.message ?? execProblem(copies, reported.summary),
  };
}

/** Explains why a run of a script failed. Returns null if every copy succeeded and all hold the same weights. */
function execProblem(copies: readonly EndedCopy[], summary: OwnLoopSummary): string | null {
  if (copies.length === 0) return 'all peers have crashed';
  const failed = copies.filter(({ exit }) => exit?.code !== 0);
  if (failed.length > 0) {
    const endings = failed.map(({ index, exit }) => `[${index}] ${exit === null ? 'was lost' : exitText(exit)}`);
    return `${formatList(endings)}; see ${failed[0]!.outputFile}`;
  }
  const count = (ending: PeerEnding) => summary.peers.filter((peer) => peer.ending === ending).length;
  const finished = count('finished');
  // Copies that only leave keep their own replicas, which differ.
  if (finished + count('left') < copies.length || (finished === 0 && copies.length > 1)) {
    return `only ${finished} of ${copies.length} copies finished the run; call swarm.finish() after the training loop`;
  }
  const isEqual =
    (summary.fingerprintsEqual ?? copies.length === 1) && (summary.fingerprint !== null || finished === 0);
  return isEqual ? null : 'the copies ended with different weights';
}
