import { type EventSink, isRunnerEvent, type RunEvent } from './event-sink.ts';

/** The warnings that `murmur run` prints. Other warnings are routine in a swarm, or are reported by the runner. */
const PRINTED_CODES: readonly string[] = [
  'BACKEND_FALLBACK',
  'UPDATE_DISCARDED',
  'TRAINING_DIVERGED',
  'LAST_GOOD_MODEL',
  'COMPRESSION_UNFINISHED',
  'BATCH_NORM_NON_IID',
  'BATCH_NORM_SPLIT',
  'DEVICE_MEMORY_LOW',
  'CUT_OFF',
];

/** Prints the runner's warnings, and those of the peers at most once per code and peer. A message that several peers report is printed once. */
export class PeerWarnings implements EventSink {
  readonly #print: (line: string) => void;
  readonly #seen = new Set<string>();
  readonly #messages = new Set<string>();

  constructor(print: (line: string) => void) {
    this.#print = print;
  }

  event(event: RunEvent): void {
    if (event.type === 'run-warning') this.#print(`warning: ${event.message}`);
    if (isRunnerEvent(event) || event.type !== 'warning' || event.index === undefined) return;
    const key = `${event.index} ${event.code}`;
    if (!PRINTED_CODES.includes(event.code) || this.#seen.has(key) || this.#messages.has(event.message)) return;
    this.#seen.add(key);
    this.#messages.add(event.message);
    this.#print(`warning: peer ${event.index}: ${event.message}`);
  }

  end(): void {}
}
