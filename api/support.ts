/** Helpers that the API functions load on first use. */
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { ProgressOutput } from '../runner/local/progress-output.ts';
import { ownPeerCommand } from '../runner/local/supervised-peer.ts';
import { systemClock } from '../src/system/system-clock.ts';
import type { Summary } from '../trainer/results/trainer-summary.ts';
import type { ScenarioComponents } from '../trainer/run/run-scenario.ts';

export { scenarioOf } from '../trainer/run/scenario-of.ts';
export { checkOptions } from './options.ts';

/** Returns the components for runs that print only to `progress`, if it is given. */
export function libraryComponents(progress: ProgressOutput | undefined, interrupt: AbortSignal): ScenarioComponents {
  const { module } = ownPeerCommand();
  // Peers must not inherit the caller's Node.js flags: --eval, --input-type, --test and --inspect would break them.
  const execArgv = module.endsWith('.ts')
    ? ['--import', pathToFileURL(createRequire(import.meta.url).resolve('tsx')).href]
    : [];
  return {
    clock: systemClock,
    peerCommand: { module, execArgv },
    progress: progress ?? { write: () => {} },
    warn: (line) => progress?.write(`${line}\n`),
    interrupt,
  };
}

export interface GuardedCallback<T> extends Disposable {
  /** Calls the callback, and never throws. */
  readonly call: (value: T) => void;
  /** Aborts when the caller's signal does, when the callback throws, or on `stop`. */
  readonly signal: AbortSignal;
  /** Throws the callback's error, if it threw one. */
  rethrow(): void;
  /** Aborts `signal` and detaches from the caller's signal, as disposing of it does. */
  stop(): void;
}

/** Wraps a user's callback. Events come from stream handlers, where an exception would crash the process. */
export function guardCallback<T>(callback?: (value: T) => unknown, signal?: AbortSignal): GuardedCallback<T> {
  const controller = new AbortController();
  let failure: { readonly error: unknown } | null = null;
  const stop = () => {
    signal?.removeEventListener('abort', stop);
    controller.abort(signal?.reason);
  };
  const fail = (error: unknown) => {
    failure ??= { error };
    stop();
  };
  signal?.addEventListener('abort', stop);
  if (signal?.aborted) stop();
  return {
    call(value) {
      if (failure !== null) return;
      try {
        const result = callback?.(value);
        if (result instanceof Promise) result.catch(fail);
      } catch (error) {
        fail(error);
      }
    },
    signal: controller.signal,
    rethrow() {
      if (failure !== null) throw failure.error;
    },
    stop,
    [Symbol.dispose]: stop,
  };
}

/** Makes the model paths absolute. A simulation stores relative paths, so that equal seeds give equal summaries. */
export function withAbsoluteFiles(summary: Summary, folder: string): Summary {
  const base = summary.mode === 'simulated' ? folder : '.';
  return { ...summary, peers: summary.peers.map((peer) => ({ ...peer, file: peer.file && resolve(base, peer.file) })) };
}
