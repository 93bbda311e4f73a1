import type { PeerName } from '../../src/sum/origin.ts';
import { isSupervised } from '../../src/system/supervision.ts';
import { MAX_SERIES, seriesOf } from './event-series.ts';
import { type EventSink, isRunnerEvent, type RunEvent } from './event-sink.ts';

/** A series is written in full up to this size. */
const COMPLETE_BYTES = 2 ** 20;
/** Beyond that, the interval between its events is this fraction of the peer's age, up to a maximum. */
const INTERVAL = { share: 1 / 500, maxMs: 300_000 };

interface Series {
  bytes: number;
  writtenAtMs: number;
  /** The latest event, if it has not been written. */
  held: RunEvent | null;
}

/**
 * Passes ever fewer of the recurring events on to a log, so that a peer writes less than 25 MB in a week. The latest event of
 * each series is written before the peer's state changes, and at the end.
 */
export class ThinnedSink implements EventSink {
  readonly #sink: EventSink;
  readonly #peers = new Map<PeerName, { readonly sinceMs: number; readonly series: Map<string, Series> }>();

  constructor(sink: EventSink) {
    this.#sink = sink;
  }

  event(event: RunEvent): void {
    if (isRunnerEvent(event)) {
      if (event.type === 'peer-exited' || event.type === 'run-ended') this.#flush(this.#peers.keys());
      this.#sink.event(event);
      return;
    }
    const peer = this.#peers.getOrInsert(event.peer, { sinceMs: event.atMs, series: new Map<string, Series>() });
    // A large swarm has a series of `member` events for every pair of peers, and each is short.
    const name = event.type === 'member' ? null : seriesOf(event);
    if (name === null) {
      if (event.type !== 'member') this.#flush([event.peer]);
      this.#sink.event(event);
      return;
    }
    const key = peer.series.has(name) || peer.series.size < MAX_SERIES ? name : '';
    const series = peer.series.getOrInsert(key, { bytes: 0, writtenAtMs: event.atMs, held: null });
    const isComplete = series.bytes < COMPLETE_BYTES;
    if (isComplete) series.bytes += JSON.stringify(event).length;
    const intervalMs = Math.min(INTERVAL.maxMs, INTERVAL.share * (event.atMs - peer.sinceMs));
    series.held = event;
    if (isComplete || Math.abs(event.atMs - series.writtenAtMs) >= intervalMs) this.#write(series);
  }

  end(): void | Promise<void> {
    this.#flush(this.#peers.keys());
    return this.#sink.end();
  }

  #flush(peers: Iterable<PeerName>): void {
    const held = [...peers].flatMap((name) => [...this.#peers.get(name)!.series.values()].filter(({ held }) => held));
    for (const series of held.sort((one, other) => one.held!.atMs - other.held!.atMs)) this.#write(series);
  }

  #write(series: Series): void {
    this.#sink.event(series.held!);
    series.writtenAtMs = series.held!.atMs;
    series.held = null;
  }
}

/** A supervisor needs every event to see that a peer is alive, and thins its own log. */
export function thinnedUnlessSupervised(sink: EventSink): EventSink {
  return isSupervised() ? sink : new ThinnedSink(sink);
}
