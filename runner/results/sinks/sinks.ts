import type { Manifest } from '../../../trainer/manifest.ts';
import type { RunFolder } from '../../local/run-folder.ts';
import { combineSinks, type EventSink } from './event-sink.ts';
import { EventsFile } from './events-file.ts';
import type { LiveView } from './live-view.ts';
import { JsonLines, PeerLines } from './peer-lines.ts';
import { PeerWarnings } from './peer-warnings.ts';
import type { RunMetrics } from './run-metrics.ts';

export interface PeerSinksInit {
  readonly json: boolean;
  /** The port of the HTTP endpoint, or null to disable it. */
  readonly metricsPort: number | null;
}

/** Creates the event sinks of `murmur peer`. Throws CONFIG_INVALID if the metrics port is unavailable. */
export async function peerSinks(manifest: Manifest, { json, metricsPort }: PeerSinksInit): Promise<EventSink> {
  const print = (line: string) => void process.stdout.write(`${line}\n`);
  const lines = json ? new JsonLines(print) : new PeerLines(print, manifest.target.metric);
  if (metricsPort === null) return lines;
  // Imported on demand, because the Prometheus client is slow to load.
  const { HttpEndpoint } = await import('./http-endpoint.ts');
  return combineSinks([lines, await HttpEndpoint.start(manifest, metricsPort)]);
}

export interface RunSinksInit {
  readonly folder: RunFolder;
  readonly metrics: RunMetrics;
  /** The terminal display, or null for none. */
  readonly view: LiveView | null;
}

/** Creates the event sinks of `murmur run` and `murmur report`. */
export function runSinks({ folder, metrics, view }: RunSinksInit): EventSink {
  const terminal = view === null ? [] : [view, new PeerWarnings((line) => view.print(line))];
  return combineSinks([new EventsFile(folder), metrics, ...terminal]);
}
