import { type ChildProcess, fork } from 'node:child_process';
import type { Socket } from 'node:net';

/** The path of the `murmur` module and the Node.js flags to run it with. */
export interface PeerCommand {
  readonly module: string;
  readonly execArgv: readonly string[];
  /** A command prefix, used to run Node.js on a virtual host. */
  readonly before?: readonly string[];
  /** What is added to the process's environment. */
  readonly variables?: Readonly<Record<string, string>>;
  /** Returns the process that `preparePeerProcess` started. Later calls return null. */
  readonly takePrepared?: () => ChildProcess | null;
}

/** The placeholder argument that makes `murmur` wait for its real arguments from the parent. */
export const ARGUMENTS_TO_COME = '--arguments-to-come';

/**
 * Starts a process that preloads the peer's modules before its arguments are known. The process does not keep its
 * parent alive, and exits with it.
 */
export function preparePeerProcess(command: PeerCommand): PeerCommand {
  let prepared: ChildProcess | null = forkPeer(command, [ARGUMENTS_TO_COME]);
  for (const part of partsOf(prepared)) part.unref();
  return {
    ...command,
    takePrepared: () => {
      const taken = prepared;
      prepared = null;
      return taken;
    },
  };
}

export function forkPeer(
  { module, execArgv, before = [], variables }: PeerCommand,
  args: readonly string[],
): ChildProcess {
  const [execPath, ...own] = [...before, process.execPath];
  return fork(module, [...args], {
    execPath: execPath!,
    execArgv: [...own, ...execArgv],
    env: { ...process.env, ...variables },
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
  });
}

/** Returns a child's handles that keep this process's event loop alive. */
function partsOf(child: ChildProcess): { ref(): void; unref(): void }[] {
  return [child, child.channel!, child.stdout as Socket, child.stderr as Socket];
}

/** Sends a prepared process its arguments, which starts the command. */
export function sendArguments(
  prepared: ChildProcess,
  args: readonly string[],
  { variables }: PeerCommand,
): ChildProcess {
  for (const part of partsOf(prepared)) part.ref();
  prepared.send({ args, variables });
  return prepared;
}
