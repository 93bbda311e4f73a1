#!/usr/bin/env node
import '../src/support/polyfill.ts';
import { CommanderError } from 'commander';
import { keepCompiledCode } from '../peer/machine/compiled-code.ts';
import { ARGUMENTS_TO_COME } from '../runner/local/prepared-process.ts';
import { MurmurError } from '../src/support/errors.ts';
import { guardOutput } from '../src/support/printable.ts';
import { argumentsToCome } from './arguments-to-come.ts';
import { complain } from './exit-status.ts';
import { programFor } from './program.ts';
import { endWithoutReader } from './stop-on-signals.ts';

guardOutput(process.stdout);
guardOutput(process.stderr);
// A bug, too, is told in one line.
process.on('uncaughtException', (error) => process.exit(complain(error)));
endWithoutReader();
keepCompiledCode();

try {
  const given = process.argv.slice(2);
  const args = given[0] === ARGUMENTS_TO_COME ? await argumentsToCome() : given;
  await (await programFor(args)).parseAsync(args, { from: 'user' });
} catch (error) {
  if (error instanceof CommanderError && error.exitCode === 0) process.exit(0);
  await sendToParent(error);
  process.exit(complain(error));
}

/** A runner that started this process gets the failure as data. */
async function sendToParent(error: unknown): Promise<void> {
  if (!process.connected || !(error instanceof MurmurError)) return;
  await new Promise((sent) => process.send?.({ failure: error.failure }, undefined, {}, sent));
}
