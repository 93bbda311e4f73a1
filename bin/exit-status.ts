import { CommanderError } from 'commander';
import pc from 'picocolors';
import { redactInvitations } from '../runner/keys/invitation.ts';
import type { ReportedRun } from '../runner/results/report-run.ts';
import { isPartial, representativePeers } from '../runner/results/summary/summary.ts';
import type { SummaryLine } from '../runner/results/summary/summary-line.ts';
import { finalLines } from '../runner/results/summary/summary-lines.ts';
import { type FailureCode, isFailure } from '../src/support/errors.ts';
import { printable, writeStyled } from '../src/support/printable.ts';
import type { Manifest } from '../trainer/manifest.ts';
import type { PreparedPeers } from '../trainer/run/prepare-peers.ts';
import { printNotice } from './output.ts';

/** The exit statuses of all commands. */
export const exitStatus = { reached: 0, failed: 1, badInput: 2, notReached: 3, incomplete: 4 } as const;

/** Maps each error code to an exit status: invalid input, a failure at run time, or an incomplete result. */
const statusOf: Record<FailureCode, 1 | 2 | 4> = {
  CONFIG_INVALID: exitStatus.badInput,
  DATA_MISSING: exitStatus.badInput,
  DATA_CORRUPT: exitStatus.badInput,
  FILE_INVALID: exitStatus.badInput,
  STATE_UNUSABLE: exitStatus.badInput,
  BACKEND_UNAVAILABLE: exitStatus.badInput,
  ADDRESS_UNAVAILABLE: exitStatus.badInput,
  MANIFEST_MISMATCH: exitStatus.badInput,
  TENSORS_DIFFER: exitStatus.badInput,
  SAVE_FAILED: exitStatus.failed,
  JOIN_FAILED: exitStatus.failed,
  MESSAGE_INVALID: exitStatus.failed,
  STREAM_CLOSED: exitStatus.failed,
  TIMED_OUT: exitStatus.failed,
  DEVICE_FAILED: exitStatus.failed,
  PEER_FAILED: exitStatus.failed,
  TRAINING_DIVERGED: exitStatus.failed,
  REPLICA_DRIFTED: exitStatus.failed,
  SWARM_INCOMPLETE: exitStatus.incomplete,
};

/** Returns an error's one-line message and its exit status. */
export function explain(error: unknown): { line: string; status: number } {
  if (isFailure(error)) return { line: error.message, status: statusOf[error.code] };
  if (error instanceof CommanderError) {
    const message = error.message.replace(/^error: /, '').replaceAll(/\s*\n\s*/g, ' ');
    const problem = error.code === 'commander.help' ? 'no command given' : message.trim();
    return { line: `${problem}; see murmur --help`, status: exitStatus.badInput };
  }
  return { line: String(error instanceof Error ? error.message : error).split('\n')[0]!, status: exitStatus.failed };
}

/** Prints the error's line to standard error (with MURMUR_DEBUG=1 its stack too) and returns the exit status. */
export function printError(error: unknown): number {
  const { line, status } = explain(error);
  process.stderr.write(`murmur: ${printable(redactInvitations(line))}\n`);
  if (process.env['MURMUR_DEBUG'] === '1' && error instanceof Error)
    process.stderr.write(redactInvitations(`${error.stack}\n`));
  return status;
}

/** Returns the exit status of a process whose peers have ended without an error. `stop` aborts if they are asked to leave. */
export function statusOfPeers(
  manifest: Manifest,
  { converged, reports }: Awaited<ReturnType<PreparedPeers['run']>>,
  stop: AbortSignal,
): number {
  if (reports.some(isPartial)) return exitStatus.incomplete;
  const hasSucceeded = manifest.target.value === null ? !stop.aborted : converged;
  return hasSucceeded ? exitStatus.reached : exitStatus.notReached;
}

/** Prints a run's summary as text or as one line of JSON, and returns the exit status. A run may succeed without a target. */
export function printSummary(run: Pick<ReportedRun, 'workload' | 'summary' | 'reportFile'>, json: boolean): number {
  if (json) process.stdout.write(`${JSON.stringify(run.summary)}\n`);
  else printLines(finalLines(run, run.reportFile));
  const finished = representativePeers(run.summary.peers).filter(({ ending }) => ending === 'finished');
  if (finished.some(isPartial)) return exitStatus.incomplete;
  return run.workload.hasSucceeded(run.summary) ? exitStatus.reached : exitStatus.notReached;
}

/** Like `printSummary`, but also prints the remarks on the logs, and why the run has failed. Throws CONFIG_INVALID. */
export function printReport(run: ReportedRun, problem: string | null, json: boolean): number {
  for (const remark of run.remarks) printNotice(remark);
  const status = printSummary(run, json);
  if (problem === null) run.workload.requireTarget(run.metrics);
  else printNotice(problem);
  return problem === null ? status : exitStatus.failed;
}

const LABEL_WIDTH = 20;

export function printLines(lines: readonly SummaryLine[]): void {
  // Never send colors to a pipe or file, even if the environment forces them.
  const bold = process.stdout.isTTY ? pc.bold : String;
  const rows = lines.map(([label, text]) => `${bold(`${printable(label)} `.padEnd(LABEL_WIDTH))}${printable(text)}`);
  writeStyled(process.stdout, `\n${rows.join('\n')}\n`);
}
