import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect } from 'vitest';

export interface Place {
  readonly cwd: string;
  readonly env?: NodeJS.ProcessEnv;
  /** The command that enters a virtual host. */
  readonly prefix?: readonly string[];
}

/** Under `npm test`, the variables of the calling npm would configure another one. */
export const USER_ENV = Object.fromEntries(
  Object.entries(process.env).filter(
    ([name]) => !/^npm_(package|lifecycle|config_(.*prefix|legacy_peer_deps))/.test(name),
  ),
);

export function startShell(command: string, { cwd, env, prefix = [] }: Place) {
  const [file, ...args] = [...prefix, 'sh', '-c', command];
  // With a session of its own, as in a terminal, the command gets its share of a busy processor.
  const child = spawn(file!, args, {
    cwd,
    detached: true,
    env: { ...USER_ENV, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const running = { output: '', ended: once(child, 'close') };
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (running.output += chunk));
  return running;
}

/** Runs a command that must succeed, and returns all that it prints. */
export async function shell(command: string, place: Place): Promise<string> {
  const running = startShell(command, place);
  const [status] = await running.ended;
  expect(status, `${command}\n${running.output}`).toBe(0);
  return running.output;
}
