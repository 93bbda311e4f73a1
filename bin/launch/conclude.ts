import { existsSync, readFileSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { join as joinWords, quote } from 'shlex';
import { namesIn } from '../../runner/local/file-stamps.ts';
import { withFolderLock } from '../../runner/local/folder-lock.ts';
import { RunFolder } from '../../runner/local/run-folder.ts';
import { reportScript } from '../../runner/script/run-script.ts';
import { interruptedEarly } from '../../runner/script/script-run.ts';
import { FILES } from '../../runner/ssh/agent/protocol.ts';
import { type Collected, collect, isResumable } from '../../runner/ssh/collect.ts';
import { HOSTS_FOLDER, type LaunchedRun } from '../../runner/ssh/launched-run.ts';
import { outputFileOf } from '../../runner/ssh/merged-logs.ts';
import { formatList } from '../../src/support/format.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import { exitStatus, printError, printSummary } from '../exit-status.ts';
import { printNotice } from '../output.ts';
import { printScript } from '../script/execute.ts';

/** Why training could not start. The hosts' journals lack the causes that only a launcher has seen. */
const FAILURE_FILE = join(HOSTS_FOLDER, 'failure');

export function recordedFailures({ folder }: LaunchedRun): string[] {
  const file = join(folder, FAILURE_FILE);
  return existsSync(file) ? [readFileSync(file, 'utf8')] : [];
}

/** Fetches a launch's results, writes its report, and prints its summary or why it has none. */
export function concludeLaunch(run: LaunchedRun, json: boolean): Promise<Collected & { readonly status: number }> {
  run.notify = printNotice;
  // The launcher may be doing the same, if another command has stopped its run.
  return withFolderLock(run.folder, async () => {
    const collected = await collect(run);
    return { ...collected, status: await printOutcome(run, collected, json) };
  });
}

/** Returns the exit status. */
async function printOutcome(run: LaunchedRun, collected: Collected, json: boolean): Promise<number> {
  const isRunning = run.hosts.some(({ isOver, lost }) => !isOver && lost === null);
  const offersResume = !isRunning && isResumable(run) && (run.wasStopped || run.hosts.every(({ isOver }) => isOver));
  if (!run.hasTrained || (run.failures.length > 0 && run.finishedShards.length === 0)) {
    if (isRunning) return printError(new Error('training has not begun yet'));
    if (offersResume && run.hasTrained) printResumeCommand(run);
    return printError(await failureOf(run, collected));
  }
  const status = await (run.manifest === null
    ? printLaunchedScript(run, json, isRunning)
    : printTrainer(run, run.manifest, json));
  for (const line of run.setbacks) printNotice(line);
  if (isRunning) {
    printNotice('the run is still going on, so these results are preliminary');
    return exitStatus.reached;
  }
  if (offersResume) printResumeCommand(run);
  return collected.hasResults ? status : exitStatus.failed;
}

/** Also removes the run's folder, if no peer has started and no later command needs it. */
async function failureOf(run: LaunchedRun, { isComplete }: Collected): Promise<Error> {
  const [first = interruptedEarly(), ...others] = run.failures;
  for (const { message } of others) printNotice(message);
  if (run.failures.length > 0) await writeFile(join(run.folder, FAILURE_FILE), first.message);
  const hasFiles = namesIn(join(run.folder, HOSTS_FOLDER)).some((name) => /^\d+(-parent)?$/.test(name));
  const isEmpty = run.metrics.peers.every(({ exit, starts }) => exit === null && starts === 0) && !hasFiles;
  if (isEmpty && isComplete && run.failures.length > 0) await rm(run.folder, { recursive: true });
  return first;
}

async function printLaunchedScript(run: LaunchedRun, json: boolean, isRunning: boolean): Promise<number> {
  const { target } = run.record;
  const copies = run.metrics.peers.map(({ index, exit }) => ({ index, exit, outputFile: outputFileOf(run, index) }));
  const reported = await reportScript({ folder: RunFolder.open(run.folder), copies }, target);
  return printScript(isRunning ? { ...reported, problem: null } : reported, {
    target: isRunning ? null : target,
    json,
    isInterrupted:
      run.wasStopped ||
      (!isRunning &&
        run.peers.some((peer, shard) => peer.wasInterrupted && run.metrics.peers[shard]!.report?.model !== 'own')),
  });
}

async function printTrainer(run: LaunchedRun, manifest: Manifest, json: boolean): Promise<number> {
  // Imported lazily, because the charting library is slow to load.
  const { reportRun } = await import('../../runner/results/report-run.ts');
  const folder = RunFolder.open(run.folder);
  const { remarks, ...measured } = await reportRun(manifest, [folder.file('events.jsonl')], folder, FILES.models);
  for (const remark of remarks) printNotice(remark);
  const replicas = join(run.folder, FILES.models);
  const status = printSummary({ ...measured, control: null, ...(existsSync(replicas) && { replicas }) }, json);
  return run.wasStopped ? exitStatus.failed : status;
}

function printResumeCommand({ folder, record: { cwd, args } }: LaunchedRun): void {
  const command = joinWords(['murmur', ...args.toSpliced(1, 0, '--resume', relative(cwd, folder))]);
  const end = args.includes('--') ? args.indexOf('--') : args.length;
  const variables = args.slice(0, end).filter((_, index) => args[index - 1] === '--env');
  const first = variables.length === 0 ? '' : ` with the same ${formatList(variables)} in your environment,`;
  printNotice(`to resume,${first} run: ${cwd === process.cwd() ? '' : `cd ${quote(cwd)} && `}${command}`);
}
