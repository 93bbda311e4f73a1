import { once } from 'node:events';
import { CommanderError } from 'commander';
import { ARGUMENTS_TO_COME } from '../runner/local/prepared-process.ts';
import { MurmurError } from '../src/support/errors.ts';
import { guardOutput } from '../src/support/printable.ts';
import { commands, examples } from './commands.ts';
import { printError } from './exit-status.ts';
import { programFor } from './program.ts';
import { showProgress } from './show-progress.ts';
import { exitOnBrokenOutput } from './stop-on-signals.ts';

export async function main(given: readonly string[]): Promise<void> {
  showProgress();
  guardOutput(process.stdout);
  guardOutput(process.stderr);
  // Report unexpected errors in one line too.
  process.on('uncaughtException', (error) => process.exit(printError(error)));
  exitOnBrokenOutput();
  try {
    const args = given[0] === ARGUMENTS_TO_COME ? await argumentsToCome() : given;
    await (await programFor(args, commands, examples)).parseAsync(args, { from: 'user' });
  } catch (error) {
    if (error instanceof CommanderError && error.exitCode === 0) process.exit(0);
    await sendToParent(error);
    process.exit(printError(error));
  }
}

/**
 * Waits for the parent to send this process's arguments, and loads the peer's modules meanwhile. See
 * `preparePeerProcess`.
 */
async function argumentsToCome(): Promise<readonly string[]> {
  const exit = () => process.exit(0);
  process.once('disconnect', exit);
  // The parent may already have exited, and the thread below would keep this process alive.
  if (!process.connected) exit();
  const message = once(process, 'message') as Promise<
    [{ readonly args: readonly string[]; readonly variables?: object }]
  >;
  const { prepareLearnerThread } = await import('../trainer/learner/threads/learner-threads.ts');
  prepareLearnerThread();
  await import('./peer.ts');
  await import('../trainer/run/run-peers.ts');
  await import('../protocols/transports/libp2p/network.ts');
  const [{ args, variables }] = await message;
  Object.assign(process.env, variables);
  process.off('disconnect', exit);
  return args;
}

/** Sends the failure as structured data to the runner that started this process, if there is one. */
async function sendToParent(error: unknown): Promise<void> {
  if (!process.connected || !(error instanceof MurmurError)) return;
  await new Promise((sent) => process.send?.({ failure: error.failure }, undefined, {}, sent));
}
