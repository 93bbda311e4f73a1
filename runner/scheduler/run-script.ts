import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { Shell } from '../launch/shell.ts';
import { quoted } from '../launch/shell-words.ts';

/** Bounds the memory for a script's output. */
const MAX_LINES = 100_000;

export interface ScriptResult {
  readonly status: number;
  /** Its standard output and its standard error. */
  readonly lines: readonly string[];
}

/** Runs scripts through a command that takes `/bin/sh -c SCRIPT` as its last arguments. Without one, they run here. */
export class CommandShell extends Shell {
  protected readonly connectionHint: string;
  readonly #command: readonly string[];

  constructor(name: string, timeoutSeconds: number, command: readonly string[], connectionHint: string) {
    super(name, timeoutSeconds);
    this.#command = command;
    this.connectionHint = connectionHint;
  }

  protected spawn(script: string): ChildProcessWithoutNullStreams {
    const [program, ...args] = [...this.#command, '/bin/sh', '-c', script];
    // A separate process group keeps Ctrl-C from killing it, so that the run can be stopped in order.
    return spawn(program, args, { detached: true });
  }
}

/** Runs an sh script that may be silent for long, and returns what it prints. Throws PEER_FAILED if the connection fails. */
export async function runScript(shell: Shell, script: string, input?: Uint8Array): Promise<ScriptResult> {
  const lines: string[] = [];
  let status = 1;
  const wrapped = `beats=0; while sleep 1 4>&- && frame alive $beats; do beats=$((beats + 1)); done 2>/dev/null &
    { (${script}) 2>&1 4>&-; frame status $?; } | relay line;
    kill $! 2>/dev/null; true;`;
  await shell.run(
    wrapped,
    ({ kind, payload }) => {
      if (kind === 'status') status = Number(payload);
      if (kind === 'line' && lines.push(payload) > MAX_LINES) throw new Error(`${shell.name} prints too much`);
    },
    input,
  );
  return { status, lines };
}

/** Throws PEER_FAILED. */
export async function removeFolder(shell: Shell, folder: string): Promise<void> {
  const { status, lines } = await runScript(shell, `rm -rf ${quoted(folder)}`);
  if (status !== 0) throw shell.failure({ status, message: lines.at(-1) ?? '' });
}
