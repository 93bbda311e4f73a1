/** `murmur run FOLDER`. */
import { existsSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { readStoredScript, SCENARIO_FILE } from '../loop/script/stored-script.ts';
import { compareRepetition } from '../runner/local/run-inputs.ts';
import { ownPeerCommand } from '../runner/local/supervised-peer.ts';
import { configError } from '../src/support/errors.ts';
import { printable } from '../src/support/printable.ts';
import { runPrepared } from '../trainer/run/run-scenario.ts';
import { MANIFEST_FILE, readStoredRun } from '../trainer/run/stored-run.ts';
import { exitStatus } from './exit-status.ts';
import { needsLargeHeap, runInLargeHeap } from './large-heap.ts';
import { printNotice } from './output.ts';
import { runAndPrint } from './run-trainer.ts';
import { executeLocally } from './script/execute.ts';

interface RepeatFlags {
  readonly data?: string;
  readonly out: string;
  readonly json?: boolean;
}

/**
 * Repeats a run with the settings in its folder, and returns the exit status.
 *
 * @param given The folder, or its file of settings.
 */
export async function repeatRun(given: string, flags: RepeatFlags): Promise<number> {
  const folder = [MANIFEST_FILE, SCENARIO_FILE].includes(basename(given)) ? dirname(given) : given;
  if (existsSync(join(folder, MANIFEST_FILE))) return repeatTrainer(folder, flags);
  if (existsSync(join(folder, SCENARIO_FILE))) return repeatScript(folder, flags);
  const problem = `${given} is neither a scenario nor the folder of a run, which has a ${MANIFEST_FILE} or a ${SCENARIO_FILE}`;
  const hint = existsSync(join(folder, 'runs.csv'))
    ? "its runs.csv lists the folder of each of the comparison's runs"
    : 'to train on data, pass it as --data';
  throw configError('scenario', problem, hint);
}

async function repeatTrainer(folder: string, { data, out, json = false }: RepeatFlags): Promise<number> {
  const run = await readStoredRun(folder, data);
  if (run.simulation !== null && needsLargeHeap(run.manifest.peers)) return runInLargeHeap();
  warnAbout(run.changed);
  const repeated = await runAndPrint(ownPeerCommand(), json, (components) => runPrepared(components, run, { out }));
  const hasEnded = repeated.status === exitStatus.reached || repeated.status === exitStatus.notReached;
  if (run.simulation === null || !hasEnded) return repeated.status;
  return (await printComparison(folder, repeated.folder, run.changed, json)) ? repeated.status : exitStatus.failed;
}

async function repeatScript(given: string, { data, out, json = false }: RepeatFlags): Promise<number> {
  if (data !== undefined) throw configError('--data', 'applies only to the built-in trainer', 'remove this option');
  const { definition, working, changed } = readStoredScript(given);
  const isElsewhere = working !== null && working !== process.cwd();
  const [folder, parent] = isElsewhere ? [resolve(given), resolve(out)] : [given, out];
  if (isElsewhere) process.chdir(working);
  warnAbout(changed);
  return executeLocally(definition, { out: parent, json }, async (repeated, status) =>
    definition.mode !== 'simulated' || (await printComparison(folder, repeated, changed, json))
      ? status
      : exitStatus.failed,
  );
}

function warnAbout(changed: readonly string[]): void {
  for (const change of changed) printNotice(`warning: an input has changed since that run: ${change}`);
}

/** Returns whether the results are equal. */
async function printComparison(
  original: string,
  repeated: string,
  changed: readonly string[],
  json: boolean,
): Promise<boolean> {
  const { isEqual, text } = await compareRepetition(original, repeated, changed);
  (json ? process.stderr : process.stdout).write(`\n${printable(text)}\n`);
  return isEqual;
}
