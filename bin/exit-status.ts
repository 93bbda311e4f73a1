import { CommanderError } from 'commander';
import pc from 'picocolors';
import { redactInvitations } from '../runner/keys/invitation.ts';
import type { Summary } from '../runner/results/summary/summary.ts';
import type { SummaryLine } from '../runner/results/summary/summary-line.ts';
import { finalLines } from '../runner/results/summary/summary-lines.ts';
import { warningLines } from '../runner/results/summary/warning-lines.ts';
import { ownLoopDetailLines, ownLoopResultLines } from '../runner/script/results/own-loop-lines.ts';
import type { OwnLoopSummary } from '../runner/script/results/own-loop-summary.ts';
import { type FailureCode, isFailure } from '../src/support/errors.ts';
import { printable, writeStyled } from '../src/support/printable.ts';

/** The exit statuses of all commands. */
export const exitStatus = { reached: 0, failed: 1, badInput: 2, notReached: 3, cutOff: 4 } as const;

/** Maps each error code to an exit status: invalid input, or a failure at run time. */
const statusOf: Record<FailureCode, 1 | 2> = {
  CONFIG_INVALID: exitStatus.badInput,
  DATA_MISSING: exitStatus.badInput,
  DATA_CORRUPT: exitStatus.badInput,
  FILE_INVALID: exitStatus.badInput,
  STATE_UNUSABLE: exitStatus.badInput,
  BACKEND_UNAVAILABLE: exitStatus.badInput,
  ADDRESS_UNAVAILABLE: exitStatus.badInput,
  MANIFEST_MISMATCH: exitStatus.badInput,
  TENSORS_DIFFER: exitStatus.badInput,
  JOIN_FAILED: exitStatus.failed,
  MESSAGE_INVALID: exitStatus.failed,
  STREAM_CLOSED: exitStatus.failed,
  TIMED_OUT: exitStatus.failed,
  DEVICE_FAILED: exitStatus.failed,
  PEER_FAILED: exitStatus.failed,
  TRAINING_DIVERGED: exitStatus.failed,
  REPLICA_DRIFTED: exitStatus.failed,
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

export interface MeasuredRun {
  readonly summary: Summary;
  /** The control run without exchange, or null if there was none. */
  readonly control: Summary | null;
  readonly reportFile: string;
  /** The folder with the model files. Omitted if they are on other machines. */
  readonly replicas?: string;
}

/** Prints a run's summary as text or as one line of JSON, and returns the exit status. A run may succeed without a target. */
export function printSummary({ summary, control, reportFile, replicas }: MeasuredRun, json: boolean): number {
  if (json) process.stdout.write(`${JSON.stringify(summary)}\n`);
  else printLines(finalLines(summary, control, { modelFolder: replicas, reportFile }));
  const hasSucceeded = summary.converged ?? summary.peers.some(({ ending }) => ending === 'finished');
  return hasSucceeded ? exitStatus.reached : exitStatus.notReached;
}

/** Like `printSummary`, for a user's own training loop. */
export function printOwnLoopSummary(summary: OwnLoopSummary, reportFile: string, json: boolean): number {
  if (json) process.stdout.write(`${JSON.stringify(summary)}\n`);
  else
    printLines([
      ...warningLines(summary.warningMessages),
      ...ownLoopResultLines(summary),
      ['report', reportFile],
      ...ownLoopDetailLines(summary),
    ]);
  return summary.converged === false ? exitStatus.notReached : exitStatus.reached;
}

const LABEL_WIDTH = 20;

function printLines(lines: readonly SummaryLine[]): void {
  // Never send colors to a pipe or file, even if the environment forces them.
  const bold = process.stdout.isTTY ? pc.bold : String;
  const rows = lines.map(([label, text]) => `${bold(`${printable(label)} `.padEnd(LABEL_WIDTH))}${printable(text)}`);
  writeStyled(process.stdout, `\n${rows.join('\n')}\n`);
}
