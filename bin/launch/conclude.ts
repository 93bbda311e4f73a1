import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { join as joinWords, quote } from 'shlex';
import { namesIn } from '../../runner/local/file-stamps.ts';
import { withFolderLock } from '../../runner/local/folder-lock.ts';
import { RunFolder } from '../../runner/local/run-folder.ts';
import { reportScript } from '../../runner/script/run-script.ts';
import { interruptedEarly } from '../../runner/script/script-run.ts';
import { FILES } from '../../runner/ssh/agent/protocol.ts';
import { collect, isResumable, outputFileOf } from '../../runner/ssh/collect.ts';
import type { LaunchedRun } from '../../runner/ssh/launched-run.ts';
import { formatList } from '../../src/support/format.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import { exitStatus, printSummary } from '../exit-status.ts';
import { printNotice } from '../output.ts';
import { printScript } from '../script/execute.ts';

/** Fetches a launch's results, writes its report, and prints its summary. Returns the exit status. */
export function concludeLaunch(run: LaunchedRun, json: boolean): Promise<number> {
  run.notify = printNotice;
  // The launcher may be doing the same, if another command has stopped its run.
  return withFolderLock(run.folder, async () => {
    await collect(run);
    const isRunning = run.hosts.some(({ isOver, lost }) => !isOver && lost === null);
    const hasFailed = run.failures.length > 0 && run.finishedShards.length === 0;
    if (!run.hasTrained || hasFailed) throw isRunning ? new Error('training has not begun yet') : await failureOf(run);
    const status = await (run.manifest === null
      ? printLaunchedScript(run, json, isRunning)
      : printTrainer(run, run.manifest, json));
    if (isRunning) printNotice('the run is still going on, so these results are preliminary');
    else if (isResumable(run) && (run.wasStopped || run.hosts.every(({ isOver }) => isOver))) printResumeCommand(run);
    return isRunning ? exitStatus.reached : status;
  });
}

async function failureOf(run: LaunchedRun): Promise<Error> {
  const [first = interruptedEarly(), ...others] = run.failures;
  for (const { message } of others) printNotice(message);
  const isEmpty = run.metrics.peers.every(({ exit }) => exit === null) && run.hosts.every(({ isOver }) => isOver);
  if (isEmpty && run.failures.length > 0) await rm(run.folder, { recursive: true });
  return first;
}

async function printLaunchedScript(run: LaunchedRun, json: boolean, isRunning: boolean): Promise<number> {
  const { target } = run.record;
  const copies = run.metrics.peers.map(({ index, exit }) => ({ index, exit, outputFile: outputFileOf(run, index) }));
  const reported = await reportScript({ folder: RunFolder.open(run.folder), copies }, target);
  return printScript(isRunning ? { ...reported, problem: null } : reported, {
    target: isRunning ? null : target,
    json,
    isInterrupted: run.wasStopped,
  });
}

async function printTrainer(run: LaunchedRun, manifest: Manifest, json: boolean): Promise<number> {
  // Imported lazily, because the charting library is slow to load.
  const { reportRun } = await import('../../runner/report-run.ts');
  const folder = RunFolder.open(run.folder);
  const { remarks, ...measured } = await reportRun(manifest, [folder.file('events.jsonl')], folder, FILES.models);
  for (const remark of remarks) printNotice(remark);
  const replicas = join(run.folder, FILES.models);
  const status = printSummary({ ...measured, control: null, ...(existsSync(replicas) && { replicas }) }, json);
  return run.wasStopped || run.finishedShards.length === 0 || namesIn(replicas).length === 0
    ? exitStatus.failed
    : status;
}

function printResumeCommand({ folder, record: { cwd, args } }: LaunchedRun): void {
  const command = joinWords(['murmur', ...args.toSpliced(1, 0, '--resume', relative(cwd, folder))]);
  const end = args.includes('--') ? args.indexOf('--') : args.length;
  const variables = args.slice(0, end).filter((_, index) => args[index - 1] === '--env');
  const first = variables.length === 0 ? '' : ` with the same ${formatList(variables)} in your environment,`;
  printNotice(`to resume,${first} run: ${cwd === process.cwd() ? '' : `cd ${quote(cwd)} && `}${command}`);
}
