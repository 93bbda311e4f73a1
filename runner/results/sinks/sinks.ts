import { warningKind } from '../../../src/support/warnings.ts';
import { combineSinks, type EventSink, isRunnerEvent, type RunEvent } from '../../events/event-sink.ts';
import type { RunMetrics } from '../../events/run-metrics.ts';
import { ThinnedSink } from '../../events/thinned-sink.ts';
import type { RunFolder } from '../../local/run-folder.ts';
import type { LiveView } from './live-view.ts';

/**
 * Prints the runner's warnings, and the urgent ones of the peers at most once per code and peer. A message that several
 * peers report is printed once.
 */
class PeerWarnings implements EventSink {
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
    if (warningKind(event.code)?.level !== 'urgent' || this.#seen.has(key) || this.#messages.has(event.message)) return;
    this.#seen.add(key);
    this.#messages.add(event.message);
    this.#print(`warning: peer ${event.index}: ${event.message}`);
  }

  end(): void {}
}

/**
 * Writes `events.jsonl` in the run's folder. If the disk is full, the folder buffers the events and reports any loss.
 */
export function eventsFile(folder: RunFolder): EventSink {
  return { event: (event) => folder.log(event), end: () => folder.close() };
}

export interface RunSinksInit {
  readonly folder: RunFolder;
  readonly metrics: RunMetrics;
  readonly view: LiveView;
}

/** Creates the event sinks of `murmur run`. */
export function runSinks({ folder, metrics, view }: RunSinksInit): EventSink {
  const terminal = [view, new PeerWarnings((line) => view.print(line))];
  return combineSinks([new ThinnedSink(eventsFile(folder)), metrics, ...terminal]);
}
