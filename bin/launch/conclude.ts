import { existsSync, readFileSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { join as joinWords, quote } from 'shlex';
import { interruptedEarly } from '../../loop/script/script-run.ts';
import { type Collected, HOSTS_FOLDER, type Launch } from '../../runner/launch/launch.ts';
import { withLaunchLock } from '../../runner/launch/launch-record.ts';
import { outputFileOf } from '../../runner/launch/merged-logs.ts';
import { namesIn } from '../../runner/local/file-stamps.ts';
import { RunFolder } from '../../runner/local/run-folder.ts';
import { reportLogs } from '../../runner/results/report-run.ts';
import { INTERRUPTED } from '../../runner/results/workload.ts';
import { formatList } from '../../src/support/format.ts';
import { exitStatus, printError, printReport, printSummary } from '../exit-status.ts';
import { printNotice } from '../output.ts';

/** Why training could not start. The hosts' journals lack the causes that only a launcher has seen. */
const FAILURE_FILE = join(HOSTS_FOLDER, 'failure');

export function recordedFailures({ folder }: Launch): string[] {
  const file = join(folder, FAILURE_FILE);
  return existsSync(file) ? [readFileSync(file, 'utf8')] : [];
}

/** Fetches a launch's results, writes its report, and prints its summary or why it has none. */
export function concludeLaunch(run: Launch, json: boolean): Promise<Collected & { readonly status: number }> {
  run.notify = printNotice;
  // The launcher may be doing the same, if another command has stopped its run.
  return withLaunchLock(run.folder, async () => {
    const collected = await run.collect();
    return { ...collected, status: await printOutcome(run, collected, json) };
  });
}

/** Prints the folder of a run that goes on without its launcher, and returns the exit status. */
export function printDetached({ folder }: Launch, progress: string, json: boolean): number {
  printNotice(`${progress}; follow it with murmur attach ${quote(folder)}, or use status, stop or fetch`);
  process.stdout.write(`${json ? JSON.stringify({ folder }) : folder}\n`);
  return exitStatus.reached;
}

/** Returns the exit status. */
async function printOutcome(run: Launch, collected: Collected, json: boolean): Promise<number> {
  const { isRunning } = run;
  const offersResume = !isRunning && run.isResumable && (run.wasStopped || run.isOver);
  if (!run.hasTrained || (run.failures.length > 0 && run.finishedShards.length === 0)) {
    if (isRunning) return printError(new Error('training has not begun yet'));
    if (offersResume && run.hasTrained) printResumeCommand(run);
    return printError(await failureOf(run, collected));
  }
  const status = await printResults(run, json, isRunning);
  for (const line of run.warnings) printNotice(line);
  if (isRunning) {
    printNotice('the run is still going on, so these results are preliminary');
    return exitStatus.reached;
  }
  if (offersResume) printResumeCommand(run);
  return collected.hasResults ? status : exitStatus.failed;
}

/** Also removes the run's folder, if no peer has started and no later command needs it. */
async function failureOf(run: Launch, { isComplete }: Collected): Promise<Error> {
  const [first = interruptedEarly(), ...others] = run.failures;
  for (const { message } of others) printNotice(message);
  if (run.failures.length > 0) await writeFile(join(run.folder, FAILURE_FILE), first.message);
  const hasFiles = namesIn(join(run.folder, HOSTS_FOLDER)).some((name) => /^\d+(-parent)?$/.test(name));
  const isEmpty = run.metrics.peers.every(({ exit, starts }) => exit === null && starts === 0) && !hasFiles;
  if (isEmpty && isComplete && run.failures.length > 0) await rm(run.folder, { recursive: true });
  return first;
}

async function printResults(run: Launch, json: boolean, isRunning: boolean): Promise<number> {
  const folder = RunFolder.open(run.folder);
  const reported = await reportLogs(run.workload, [folder.file('events.jsonl')], folder);
  if (isRunning) {
    for (const remark of reported.remarks) printNotice(remark);
    return printSummary(reported, json);
  }
  const processes = run.metrics.peers.map(({ index, exit }) => {
    const { wasInterrupted } = run.peers[index]!;
    return { index, exit, wasInterrupted, outputFile: outputFileOf(run, index) };
  });
  return printReport(
    reported,
    run.wasStopped ? INTERRUPTED : run.workload.problemOf(reported.summary, processes),
    json,
  );
}

function printResumeCommand({ folder, record: { cwd, args } }: Launch): void {
  const command = joinWords(['murmur', ...args.toSpliced(1, 0, '--resume', relative(cwd, folder))]);
  const end = args.includes('--') ? args.indexOf('--') : args.length;
  const variables = args.slice(0, end).filter((_, index) => args[index - 1] === '--env');
  const first = variables.length === 0 ? '' : ` with the same ${formatList(variables)} in your environment,`;
  printNotice(`to resume,${first} run: ${cwd === process.cwd() ? '' : `cd ${quote(cwd)} && `}${command}`);
}
