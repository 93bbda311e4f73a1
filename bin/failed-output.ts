import { writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { explainWriteError } from '../src/system/write-errors.ts';
import { exitStatus } from './exit-status.ts';
import { printNotice } from './output.ts';

/** These commands are useless without their output. The others finish their work first, which may be a long training. */
const ONLY_PRINTING = new Set(['predict', 'sample', 'watch']);

/** After these exit statuses, a caller would trust the output. */
const TRUSTED: readonly number[] = [exitStatus.reached, exitStatus.notReached];

/**
 * Makes a command fail with one line if its standard output is a file or device that cannot be written. Node.js ignores
 * a short write to those. Pipes and terminals are left to `exitOnBrokenOutput`.
 */
export function failOnUnwrittenOutput(command: string | undefined): void {
  const output: NodeJS.WritableStream & Pick<Socket, '_write'> = process.stdout;
  if (output instanceof Socket) return;
  let hasFailed = false;
  output._write = (chunk: Buffer, _encoding, done) => {
    try {
      // Nothing is written after a failure, because output with a gap would be misread.
      if (!hasFailed) writeFileSync(process.stdout.fd, chunk);
    } catch (error) {
      hasFailed = true;
      const { cause, hint } = explainWriteError(error, "the output's folder", 'redirect the output elsewhere');
      printNotice(`cannot write to standard output (${cause}), so the output is incomplete; ${hint}`);
      if (ONLY_PRINTING.has(command ?? '')) process.exit(exitStatus.failed);
      process.once('exit', (status) => {
        if (TRUSTED.includes(status)) process.exitCode = exitStatus.failed;
      });
    }
    done();
  };
}
