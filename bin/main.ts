import { CommanderError } from 'commander';
import { MurmurError } from '../src/support/errors.ts';
import { guardOutput } from '../src/support/printable.ts';
import { printError } from './exit-status.ts';
import { showProgress } from './show-progress.ts';
import { exitOnBrokenOutput } from './stop-on-signals.ts';

/** Runs the command that this process was started for, and reports any failure in one line. */
export async function main(command: () => Promise<unknown>): Promise<void> {
  showProgress();
  guardOutput(process.stdout);
  guardOutput(process.stderr);
  process.on('uncaughtException', (error) => process.exit(printError(error)));
  exitOnBrokenOutput();
  try {
    await command();
  } catch (error) {
    if (error instanceof CommanderError && error.exitCode === 0) process.exit(0);
    await sendToParent(error);
    process.exit(printError(error));
  }
}

/** Sends the failure as structured data to the runner that started this process, if there is one. */
async function sendToParent(error: unknown): Promise<void> {
  if (!process.connected || !(error instanceof MurmurError)) return;
  await new Promise((sent) => process.send?.({ failure: error.failure }, undefined, {}, sent));
}
