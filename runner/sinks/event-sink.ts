import type { PeerEvent } from '../../peer/events/events.ts';

/** What the runner itself tells of a run. */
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
  | { readonly type: 'run-ended'; readonly ending: 'finished' | 'overdue' | 'interrupted' | 'failed' }
);

/** An event of a peer, with the peer's place in the run where a runner knows it; or one of the runner. */
export type RunEvent = ({ readonly index?: number } & PeerEvent) | RunnerEvent;

export function isOfRunner(event: RunEvent): event is RunnerEvent {
  return event.peer === 'runner';
}

/** Somewhere that events go. `sinks.ts` lists all of them. */
export interface EventSink {
  /** Takes an event at once, and throws nothing: what goes wrong is the sink's own affair. */
  event(event: RunEvent): void;
  /** No event comes any more. Resolves when all is where it belongs. */
  end(): void | Promise<void>;
}
