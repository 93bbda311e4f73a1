import { warningKind } from '../../../src/support/warnings.ts';
import { combineSinks, type EventSink, isRunnerEvent } from '../../events/event-sink.ts';
import type { RunMetrics } from '../../events/run-metrics.ts';
import { ThinnedSink } from '../../events/thinned-sink.ts';
import type { RunFolder } from '../../local/run-folder.ts';
import type { LiveView } from './live-view.ts';

/**
 * Prints the runner's warnings, and the urgent ones of the peers at most once per code and peer. A message that several
 * peers report is printed once.
 */
function peerWarnings(view: LiveView): EventSink {
  const seen = new Set<string>();
  const messages = new Set<string>();
  return {
    event(event) {
      if (event.type === 'run-warning') view.print(`warning: ${event.message}`);
      if (isRunnerEvent(event) || event.type !== 'warning' || event.index === undefined) return;
      const key = `${event.index} ${event.code}`;
      if (warningKind(event.code)?.level !== 'urgent' || seen.has(key) || messages.has(event.message)) return;
      seen.add(key);
      messages.add(event.message);
      view.print(`warning: peer ${event.index}: ${event.message}`);
    },
    end() {},
  };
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
  return combineSinks([new ThinnedSink(eventsFile(folder)), metrics, view, peerWarnings(view)]);
}
