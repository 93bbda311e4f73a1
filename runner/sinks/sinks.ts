import type { Manifest } from '../../src/manifest.ts';
import type { RunFolder } from '../local/run-folder.ts';
import type { EventSink } from './event-sink.ts';
import { EventsFile } from './events-file.ts';
import { JsonLines } from './json-lines.ts';
import type { LiveView } from './live-view.ts';
import { PeerLines } from './peer-lines.ts';
import { PeerWarnings } from './peer-warnings.ts';
import type { RunMetrics } from './run-metrics.ts';

export interface PeerSinksInit {
  readonly json: boolean;
  /** Null where nobody is to ask for metrics. */
  readonly metricsPort: number | null;
}

/** Where the events of `murmur peer` go. Throws what the sinks throw that need something of the machine. */
export async function peerSinks(manifest: Manifest, { json, metricsPort }: PeerSinksInit): Promise<EventSink> {
  const print = (line: string) => void process.stdout.write(`${line}\n`);
  const lines = json ? new JsonLines(print) : new PeerLines(print, manifest.target.metric);
  if (metricsPort === null) return lines;
  // Its library takes a while to load.
  const { HttpEndpoint } = await import('./http-endpoint.ts');
  return all([lines, await HttpEndpoint.start(manifest, metricsPort)]);
}

export interface RunSinksInit {
  readonly folder: RunFolder;
  readonly metrics: RunMetrics;
  /** Null where the run is over, and read from its logs. */
  readonly view: LiveView | null;
}

/** Where the events of `murmur run` go, and those that `murmur report` reads. */
export function runSinks({ folder, metrics, view }: RunSinksInit): EventSink {
  const terminal = view === null ? [] : [view, new PeerWarnings((line) => view.say(line))];
  return all([new EventsFile(folder), metrics, ...terminal]);
}

/** One sink for several: they hear each event in order, and end in reverse order. */
function all(sinks: readonly EventSink[]): EventSink {
  return {
    event: (event) => {
      for (const sink of sinks) sink.event(event);
    },
    end: async () => {
      for (const sink of sinks.toReversed()) await sink.end();
    },
  };
}
