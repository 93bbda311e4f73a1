import { statSync } from 'node:fs';
import type { OwnLoopRun } from '../../peer/events/events.ts';
import { combineSinks, type EventSink } from '../../runner/events/event-sink.ts';
import { ThinnedSink } from '../../runner/events/thinned-sink.ts';
import { AppendedLog } from '../../runner/results/sinks/appended-log.ts';

export interface OwnLoopSinksInit {
  readonly run: OwnLoopRun;
  /** The digest that all peers of the run share. */
  readonly digest: string;
  /** The JSON Lines file that events are appended to, or null for none. */
  readonly eventsFile: string | null;
  /** The port or `host:port` of the HTTP endpoint, if there is one. */
  readonly metrics?: number | string | undefined;
}

/**
 * Creates the event sinks of a peer that serves a user's own training loop. They never write to standard output. Throws
 * CONFIG_INVALID if the file is not writable or the port is unavailable.
 */
export async function ownLoopSinks({ run, digest, eventsFile, metrics }: OwnLoopSinksInit): Promise<EventSink> {
  const sinks: EventSink[] = eventsFile === null ? [] : [logAt(eventsFile)];
  if (metrics === undefined) return combineSinks(sinks);
  try {
    // Imported on demand, because the Prometheus client is slow to load.
    const { HttpEndpoint } = await import('../../runner/results/sinks/http-endpoint.ts');
    const { parseHttpAddress } = await import('../../runner/results/http-server.ts');
    const address = parseHttpAddress(String(metrics), 'metrics');
    return combineSinks([...sinks, await HttpEndpoint.start({ run, digest }, address, 'metrics')]);
  } catch (error) {
    await combineSinks(sinks).end();
    throw error;
  }
}

/** The agent of `murmur launch` reads a pipe, and thins its own log. */
function logAt(path: string): EventSink {
  const log = new AppendedLog(path);
  return statSync(path).isFIFO() ? log : new ThinnedSink(log);
}
