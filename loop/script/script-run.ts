import { existsSync, readFileSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import type { RunEvent } from '../../runner/events/event-sink.ts';
import type { TextOutput } from '../../runner/local/prefix-lines.ts';
import { RunFolder, safeFolderName } from '../../runner/local/run-folder.ts';
import type { Point } from '../../runner/results/report/curves.ts';
import type { SimulatedSetup } from '../../runner/results/summary/simulation-lines.ts';
import { exitText } from '../../runner/results/summary/summary-lines.ts';
import type { EndedProcess } from '../../runner/results/workload.ts';
import { type MurmurError, peerFailed } from '../../src/support/errors.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { runNameOf, type ScriptScenario } from './script-scenario.ts';

/** How long to wait for the first peer before printing a reminder. Loading a large model can take longer. */
export const REMIND_AFTER_MS = 60_000;
const DDP_HINT =
  'this is a script for DDP, so start it with torchrun, and call murmuration.join_ddp(model, optimizer) in it; to simulate it as it is, pass --strategy distributed';

/** Where a run of a script reports, and how it is stopped. */
export interface ScriptComponents {
  readonly output: { readonly stdout: TextOutput; readonly stderr: TextOutput };
  readonly notify: (line: string) => void;
  /** Called with every event of a run on this machine. It must not throw. */
  readonly onEvent?: ((event: RunEvent) => void) | undefined;
  /** Among how many copies the GPUs are divided, if not among the run's own. All machines of a comparison are alike. */
  readonly gpuParts?: number | undefined;
  /** Stops all copies. */
  readonly signal: AbortSignal;
}

const silent: TextOutput = { write() {} };
export const NO_OUTPUT: ScriptComponents['output'] = { stdout: silent, stderr: silent };

/** A run of a script whose copies have all ended. Its events are in the folder's `events.jsonl`. */
export interface ScriptRun {
  readonly folder: RunFolder;
  /** Those that a simulated fault has killed are left out. */
  readonly copies: readonly EndedProcess[];
  readonly simulation?: SimulatedSetup;
  /** See `ScriptSimulator`. */
  readonly learningRates?: readonly Point[];
  /** Why the run was cut short after training had started. */
  readonly failure?: string;
}

/** Runs copies in a new folder in `out`, and closes it. A folder without any output is removed. */
export async function inRunFolder(
  out: string,
  name: string,
  run: (folder: RunFolder) => Promise<Omit<ScriptRun, 'folder'>>,
): Promise<ScriptRun> {
  const folder = await RunFolder.create(out, name);
  try {
    return { ...(await run(folder)), folder };
  } finally {
    await folder.close();
    if (!(await readdir(folder.path)).some((file) => file.endsWith('.log'))) await rm(folder.path, { recursive: true });
  }
}

export function datedNameOf(scenario: ScriptScenario): string {
  return safeFolderName(runNameOf(scenario), systemClock.nowMs());
}

export function exitedEarly({ index, exit, outputFile }: EndedProcess): MurmurError {
  const problem = `${exit === null ? 'was lost' : exitText(exit)} before training started`;
  return peerFailed(`[${index}]`, problem, wantsProcessGroup(outputFile) ? DDP_HINT : `see ${outputFile}`);
}

/** Whether a copy has failed because `init_process_group` did not find the variables of torchrun. */
function wantsProcessGroup(outputFile: string): boolean {
  return (
    existsSync(outputFile) &&
    /environment variable (RANK|WORLD_SIZE|MASTER_ADDR) expected/.test(readFileSync(outputFile, 'latin1'))
  );
}

export function interruptedEarly(): Error {
  return new Error('the run was interrupted before training started');
}
