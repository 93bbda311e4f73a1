import { closeSync } from 'node:fs';
import { isatty } from 'node:tty';
import { onExpendableWork } from '../src/system/expendable-work.ts';

/** Slurm and other supervisors repeat a signal within milliseconds, so signals this close together count as one. */
const REPEAT_MS = 1_000;

/** Batch systems send these ahead of a time limit. SIGTERM follows, and must not count as a second request. */
const WARNINGS: readonly NodeJS.Signals[] = ['SIGUSR1', 'SIGUSR2'];

export interface StopSignal extends Disposable {
  readonly signal: AbortSignal;
  /** Handles the parent's exit: starts a graceful stop, or exits immediately if a stop was already requested. */
  readonly orphaned: () => void;
  /** Removes the signal handlers, as disposing of it does. */
  readonly release: () => void;
}

interface StopOptions {
  readonly requests?: readonly NodeJS.Signals[];
  /** Whether to go on when the terminal closes or standard output breaks. */
  readonly outlivesTerminal?: boolean;
}

/**
 * Returns a signal that aborts on any of `requests` or `WARNINGS`, when the terminal closes, or when standard output
 * breaks. A second request at least one second later exits the process immediately, and so does the first one during
 * `runExpendable`.
 */
export function stopOnSignals({
  requests = ['SIGINT', 'SIGTERM'],
  outlivesTerminal = false,
}: StopOptions = {}): StopSignal {
  const controller = new AbortController();
  const { signal } = controller;
  let isRequested = false;
  let mayForce = false;
  const begin = () => controller.abort();
  const ask = () => {
    // Child processes notice this exit when their IPC channel closes.
    if (mayForce) process.exit(1);
    if (!isRequested) {
      // A busy process may handle a repeated signal late. `setImmediate` lets pending signals be handled first.
      setTimeout(() => setImmediate(() => (mayForce = true)), REPEAT_MS).unref();
    }
    isRequested = true;
    begin();
  };
  const orphaned = () => {
    if (isRequested) process.exit(1);
    ask();
  };
  for (const name of requests) process.on(name, ask);
  const expendable = onExpendableWork((isRunning) => {
    for (const name of requests) process[isRunning ? 'off' : 'on'](name, ask);
    if (isRunning && isRequested) process.kill(process.pid, 'SIGTERM');
  });
  for (const name of WARNINGS) process.on(name, begin);
  const hangUp = () => outlivesTerminal || begin();
  process.on('SIGHUP', hangUp);
  onLoss = ({ code }) => {
    if (outlivesTerminal) return;
    if (!signal.aborted)
      process.stderr.write(`murmur: cannot write to standard output (${code}); stopping gracefully\n`);
    begin();
  };
  const release = () => {
    expendable[Symbol.dispose]();
    for (const name of requests) process.off(name, ask);
    for (const name of WARNINGS) process.off(name, begin);
    process.off('SIGHUP', hangUp);
    onLoss = leave;
  };
  return { signal, orphaned, release, [Symbol.dispose]: release };
}

/** Like `stopOnSignals`, but also stops when the parent process that forked this one exits. */
export function stopOnSignalsOrParentExit(): Pick<StopSignal, 'signal'> & Disposable {
  // Undefined without an IPC parent. False if the parent has already exited, in which case no event will fire.
  const { connected } = process as { connected?: boolean };
  if (connected === undefined) return stopOnSignals();
  // Ctrl-C reaches the whole process group. Ignore it, because the parent decides when to stop its children.
  const ignore = () => {};
  process.on('SIGINT', ignore);
  const { signal, orphaned, release } = stopOnSignals({ requests: ['SIGTERM'] });
  if (connected) process.once('disconnect', orphaned);
  else orphaned();
  return {
    signal,
    [Symbol.dispose]() {
      process.off('SIGINT', ignore).off('disconnect', orphaned);
      release();
    },
  };
}

type OnLoss = (error: NodeJS.ErrnoException) => void;

const leave: OnLoss = () => process.exit(1);
/** Fires for every failed write. `stopOnSignals` replaces it. */
let onLoss = leave;

/**
 * Exits when standard output breaks, as in `murmur list | head -1`, unless `stopOnSignals` is handling that case. Later
 * writes are dropped without an error.
 */
export function exitOnBrokenOutput(): void {
  process.stdout.on('error', (error) => onLoss(error));
  process.stderr.on('error', () => {});
  const terminals = [0, 1, 2].filter((fd) => isatty(fd));
  // On exit, Node restores terminal modes and aborts if a terminal is gone, unless its descriptor is closed.
  process.on('exit', () => {
    for (const fd of terminals) if (!isatty(fd)) closeSync(fd);
  });
}
