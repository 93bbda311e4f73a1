import { spawn } from 'node:child_process';
import { constants, getPriority, setPriority } from 'node:os';

export interface Command {
  readonly name: string;
  readonly argv: readonly string[];
  readonly cwd?: string;
  readonly env?: NodeJS.ProcessEnv;
  /** Whether it yields the processor to the tests that run on real time. */
  readonly isBackground?: boolean;
}

/** Commands that run one after another. */
export type Lane = readonly Command[];

export function npmScript(name: string): Command {
  return { name, argv: [process.execPath, process.env['npm_execpath']!, 'run', '--silent', name] };
}

export function succeeds({ name, argv: [file, ...args], cwd, env, isBackground }: Command): Promise<boolean> {
  return new Promise((resolve) => {
    const child = spawn(file!, args, { cwd, env: { ...process.env, ...env }, stdio: ['ignore', 'inherit', 'inherit'] })
      .on('error', ({ message }) => console.error(`${name}: ${message}`))
      .on('close', (status) => resolve(status === 0));
    if (isBackground && child.pid)
      setPriority(child.pid, Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL));
  });
}
