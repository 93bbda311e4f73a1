import { type ChildProcess, fork } from 'node:child_process';
import type { Socket } from 'node:net';

/** The module that is `murmur`, and Node's own flags for it. */
export interface PeerCommand {
  readonly module: string;
  readonly execArgv: readonly string[];
  /** What to put before Node, as to have it run on another host. */
  readonly before?: readonly string[];
  /** Gives a process that `preparePeerProcess` has started, once; null afterwards. */
  readonly takePrepared?: () => ChildProcess | null;
}

/** Stands for all arguments of the command: they come from its parent. */
export const ARGUMENTS_TO_COME = '--arguments-to-come';

/**
 * Starts a process that loads what a peer needs before it is known which peer it is to be. It keeps nobody from ending, and ends with its
 * parent.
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

export function forkPeer({ module, execArgv, before = [] }: PeerCommand, args: readonly string[]): ChildProcess {
  const [execPath, ...own] = [...before, process.execPath];
  return fork(module, [...args], {
    execPath: execPath!,
    execArgv: [...own, ...execArgv],
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
  });
}

/** What keeps this process going while another one runs. */
function partsOf(child: ChildProcess): { ref(): void; unref(): void }[] {
  return [child, child.channel!, child.stdout as Socket, child.stderr as Socket];
}

/** Has a process that was prepared run the command with these. */
export function toldArguments(prepared: ChildProcess, args: readonly string[]): ChildProcess {
  for (const part of partsOf(prepared)) part.ref();
  prepared.send({ args });
  return prepared;
}
