import type { PeerCommand } from '../runner/local/prepared-process.ts';
import { systemClock } from '../src/system/system-clock.ts';
import { listPeers } from '../trainer/run/local-swarm.ts';
import type { ScenarioComponents, ScenarioOutcome } from '../trainer/run/run-scenario.ts';
import { TrainerThreadPool } from '../trainer/simulator/thread-pool.ts';
import { exitStatus, printError, printSummary } from './exit-status.ts';
import { stopOnSignalsOrParentExit } from './stop-on-signals.ts';

/** Makes a run of the built-in trainer that Ctrl-C can stop, and prints how it has ended. */
export async function runAndPrint(
  peerCommand: PeerCommand,
  json: boolean,
  run: (components: ScenarioComponents) => Promise<ScenarioOutcome>,
): Promise<{ folder: string; status: number }> {
  using stop = stopOnSignalsOrParentExit();
  const threads = new TrainerThreadPool({ includesOwnThread: true });
  const progress = json ? process.stderr : process.stdout;
  try {
    const outcome = await run({ clock: systemClock, peerCommand, progress, interrupt: stop.signal, threads });
    return { folder: outcome.folder, status: conclude(outcome, json) };
  } finally {
    await threads.close();
  }
}

function conclude(outcome: ScenarioOutcome, json: boolean): number {
  const { ending, folder } = outcome;
  if (ending.kind === 'failed') {
    const status = printError(ending.error);
    // Invalid input is rejected before training starts, so there are no results to point to.
    if (status === exitStatus.failed) process.stderr.write(`murmur: partial results are in ${folder}\n`);
    return status;
  }
  if (ending.kind === 'interrupted') {
    process.stderr.write(`murmur: interrupted; partial results are in ${folder}\n`);
    return exitStatus.failed;
  }
  if (ending.kind === 'overdue') {
    const peers = listPeers(ending.unfinished);
    process.stderr.write(`murmur: stopped ${peers}, which did not finish when the run was over\n`);
  }
  const status = printSummary(outcome, json);
  if (outcome.missing === null) return status;
  printError(outcome.missing);
  return exitStatus.failed;
}
