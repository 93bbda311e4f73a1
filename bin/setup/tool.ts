import { spawn } from 'node:child_process';
import type { BackendName } from '../../src/config/backends.ts';
import { backendUnavailable } from '../../src/support/errors.ts';

/** How much of a tool's output is kept for the error message. */
const KEPT_OUTPUT_BYTES = 4096;

export interface Tool {
  readonly command: string;
  /** The backend that errors are attributed to. The default is `tensorflow`. */
  readonly backend?: BackendName;
  /** The hint to show if the command is not found. */
  readonly hint: string;
  /** The hint to show if the command fails. */
  readonly failureHint?: string;
}

/**
 * Runs a program to completion without printing its output.
 *
 * @throws BACKEND_UNAVAILABLE if the program is missing or fails, with the end of its output
 */
export async function runTool(tool: Tool, args: readonly string[], folder: string, signal: AbortSignal): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    const fail = (problem: string, hint: string) =>
      reject(backendUnavailable(tool.backend ?? 'tensorflow', problem, hint));
    const child = spawn(tool.command, args, { cwd: folder, stdio: ['ignore', 'pipe', 'pipe'], signal });
    let output = '';
    const keep = (text: Buffer) => (output = (output + text).slice(-KEPT_OUTPUT_BYTES));
    child.stdout.on('data', keep);
    child.stderr.on('data', keep);
    child.on('error', (error: NodeJS.ErrnoException) =>
      error.code === 'ENOENT' ? fail(`${tool.command} is not on the path`, tool.hint) : reject(error),
    );
    child.on('close', (status) => {
      if (status === 0) return resolve();
      const oneLine = output.trim().replaceAll(/\s*\n\s*/g, ' | ');
      fail(`${tool.command} failed: ${oneLine}`, tool.failureHint ?? 'fix this error and try again');
    });
  });
}
