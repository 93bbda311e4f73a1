import type { PeerEvent } from '../../peer/events/events.ts';

/** An event from the runner itself, such as the start of the run or the exit of a peer's process. */
export type RunnerEvent = { readonly atMs: number; readonly peer: 'runner' } & (
  | { readonly type: 'run-started'; readonly manifest: string }
  | { readonly type: 'peer-started'; readonly index: number; readonly pid: number | null }
  | {
      readonly type: 'peer-exited';
      readonly index: number;
      readonly code: number | null;
      readonly signal: string | null;
    }
  | { readonly type: 'invalid-line'; readonly index: number }
  /** A fault was injected into a simulation. */
  | { readonly type: 'happened'; readonly happening: object }
  /** A problem with the run as a whole, such as settings that it ignores. */
  | { readonly type: 'run-warning'; readonly code: string; readonly message: string }
  | { readonly type: 'run-ended'; readonly ending: 'finished' | 'overdue' | 'interrupted' | 'failed' }
);

/** An event from a peer or from the runner. `index` is the peer's position in the run, if a runner started it. */
export type RunEvent = ({ readonly index?: number } & PeerEvent) | RunnerEvent;

export function isRunnerEvent(event: RunEvent): event is RunnerEvent {
  return event.peer === 'runner';
}

/** A consumer of run events. `sinks.ts` assembles the sinks of each command. */
export interface EventSink {
  /** Handles an event synchronously. Must not throw. */
  event(event: RunEvent): void;
  /** Called after the last event. Resolves once all output is flushed. */
  end(): void | Promise<void>;
}

/** Combines sinks. They receive each event in order and are closed in reverse order. */
export function combineSinks(sinks: readonly EventSink[]): EventSink {
  return {
    event: (event) => {
      for (const sink of sinks) sink.event(event);
    },
    end: async () => {
      for (const sink of sinks.toReversed()) await sink.end();
    },
  };
}
