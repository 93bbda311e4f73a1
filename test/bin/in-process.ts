import { commands, examples } from '../../bin/commands.ts';
import { printError } from '../../bin/exit-status.ts';
import { programFor } from '../../bin/program.ts';
import type { Ended } from './murmur.ts';

/**
 * Like `murmur`, but runs the command in this process, which is far cheaper. Calls must not overlap, and the command must
 * not train or load a script.
 */
export async function murmurInProcess(args: readonly string[], folder = process.cwd()): Promise<Ended> {
  const [working, env] = [process.cwd(), { ...process.env }];
  using stdout = captured(process.stdout);
  using stderr = captured(process.stderr);
  process.chdir(folder);
  try {
    const program = await programFor(args, commands, examples);
    const status = await program
      .parseAsync(args, { from: 'user' })
      .then(() => Number(process.exitCode ?? 0), printError);
    return { status, stdout: stdout.text(), stderr: stderr.text() };
  } finally {
    process.exitCode = undefined;
    process.chdir(working);
    for (const name of Object.keys(process.env)) if (!(name in env)) delete process.env[name];
  }
}

function captured(stream: NodeJS.WriteStream) {
  const { write } = stream;
  const chunks: unknown[] = [];
  stream.write = (chunk: unknown) => chunks.push(chunk) > 0;
  return { text: () => chunks.join(''), [Symbol.dispose]: () => void (stream.write = write) };
}
