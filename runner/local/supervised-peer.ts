import type { ChildProcess } from 'node:child_process';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { PeerEvent } from '../../peer/events/events.ts';
import { describeFailure, type Failure, type FailureCode, MurmurError, peerFailed } from '../../src/support/errors.ts';
import { parseEvent } from '../events/event-schema.ts';
import { LineSplitter } from './line-splitter.ts';
import { forkPeer, type PeerCommand, sendArguments } from './prepared-process.ts';
import type { SupervisedProcess } from './supervisor.ts';

/** The longest line accepted from a peer. The final report of the largest run is under 600 kB. */
export const MAX_LINE_BYTES = 1 << 20;
/** How much of a peer's standard error is kept to explain a crash. */
const KEPT_STDERR_BYTES = 4096;

/** Returns this package's `murmur` module, built or as source, with the Node.js flags of the current process. */
export function ownPeerCommand(): PeerCommand {
  const module = fileURLToPath(new URL(`../../bin/murmur${extname(import.meta.url)}`, import.meta.url));
  return { module, execArgv: process.execArgv };
}

export interface PeerExit {
  readonly code: number | null;
  readonly signal: string | null;
  /** The failure that the peer reported, if any. */
  readonly failure: Failure | null;
  /** The end of its standard error. */
  readonly stderr: string;
}

export interface PeerListener {
  onEvent(event: PeerEvent): void;
  /** Called for each line of standard output that is not an event. */
  onInvalidLine(): void;
}

/**
 * Starts `murmur peer` as a child process. The child sends its failure over the IPC channel before it exits, and stops
 * when that channel closes.
 */
export function startPeerProcess(
  command: PeerCommand,
  args: readonly string[],
  listener: PeerListener,
): SupervisedProcess<PeerExit> {
  const prepared = command.takePrepared?.() ?? null;
  const child = prepared?.connected ? sendArguments(prepared, args, command) : forkPeer(command, args);
  const lines = new LineSplitter(
    MAX_LINE_BYTES,
    (line) => {
      const event = parseEvent(line);
      if (event === null) listener.onInvalidLine();
      else listener.onEvent(event);
    },
    () => listener.onInvalidLine(),
  );
  child.stdout!.on('data', (chunk: Buffer) => lines.push(chunk));
  child.stdout!.on('end', () => lines.end());
  return { pid: child.pid, exited: exitOf(child), signal: (signal) => void child.kill(signal) };
}

function exitOf(child: ChildProcess): Promise<PeerExit> {
  let failure: Failure | null = null;
  let stderr = Buffer.alloc(0);
  child.on('message', (message) => {
    failure = failureOf(message);
  });
  child.stderr!.on('data', (chunk: Buffer) => {
    stderr = Buffer.concat([stderr, chunk]).subarray(-KEPT_STDERR_BYTES);
  });
  return new Promise((resolve) => {
    const settle = (code: number | null, signal: string | null) =>
      resolve({ code, signal, failure, stderr: stderr.toString('utf8').trim() });
    child.once('close', settle);
    child.once('error', (error) => {
      stderr = Buffer.from(error.message);
      if (child.pid === undefined) settle(null, null);
    });
  });
}

/** Extracts a valid failure from a child's message, or returns null. */
function failureOf(message: unknown): Failure | null {
  const failure = (message as { failure?: Failure } | null)?.failure;
  if (typeof failure?.code !== 'string') return null;
  return typeof describeFailure(failure) === 'string' ? failure : null;
}

/** Errors that affect every peer of a local run, because all share the manifest, data and backend. */
const sharedFailures: readonly FailureCode[] = [
  'CONFIG_INVALID',
  'DATA_MISSING',
  'DATA_CORRUPT',
  'FILE_INVALID',
  'BACKEND_UNAVAILABLE',
];

/** Whether every other peer of the run would fail with the same error. */
export function affectsAllPeers({ code }: MurmurError): boolean {
  return sharedFailures.includes(code);
}

/** Returns the failure that a peer reported, or else an error that quotes its last line of standard error. */
export function exitError(peer: string, exit: PeerExit): MurmurError {
  if (exit.failure !== null) return new MurmurError(exit.failure);
  const how = exit.signal === null ? `exited with status ${exit.code}` : `was killed by ${exit.signal}`;
  const lastLine = exit.stderr
    .split('\n')
    .at(-1)
    ?.replace(/^murmur: /, '');
  const problem = lastLine ? `${how} before the run was over: ${lastLine}` : `${how} before the run was over`;
  return peerFailed(peer, problem, "see events.jsonl in the run's folder");
}
