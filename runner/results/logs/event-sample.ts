import type { PeerEvent } from '../../../peer/events/events.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import { MAX_SERIES, seriesOf } from '../../events/event-series.ts';

/** The text of the recurring events that are kept from all logs together. Parsed, they take several times as much memory. */
const MAX_SAMPLED_BYTES = 2 ** 25;
/** A noisy value may cross its target without end, but only the first crossings can decide the time to target. */
const MAX_CROSSINGS = 20_000;

export interface LoggedEvent {
  readonly event: PeerEvent;
  /** The peer's position in the run. Only a run's `events.jsonl` records it. */
  readonly index: number | null;
}

/** Returns whether an event's score meets the run's target, or null if the event does not bear on the target. */
export type MeetsTarget = (event: PeerEvent) => boolean | null;

interface Entry extends LoggedEvent {
  /** Its position among all events. */
  readonly order: number;
  readonly bytes: number;
}

/** The recurring events of one kind, from one process. */
interface Series {
  /** Every `stride`th event, from the first on. */
  sampled: Entry[];
  stride: number;
  count: number;
  latest: Entry;
  meetsTarget: boolean | null;
  crossings: number;
}

/** The events that are kept of one file. */
export interface FileSample {
  add(logged: LoggedEvent, bytes: number): void;
  /** Returns them in the order of the file. Call it once all files have been read. */
  events(): LoggedEvent[];
}

/**
 * Keeps the events of logs of any length in bounded memory. Of a long series of recurring events, it keeps an even sample,
 * the last event, and the events at which a score crosses the target.
 */
export class EventSample {
  /** Whether any event has been dropped. */
  isThinned = false;
  readonly #meetsTarget: MeetsTarget;
  readonly #series: Series[] = [];
  #bytes = 0;
  #limit = MAX_SAMPLED_BYTES;
  #order = 0;

  constructor(meetsTarget: MeetsTarget = () => null) {
    this.#meetsTarget = meetsTarget;
  }

  openFile(): FileSample {
    const kept: Entry[] = [];
    const all: Series[] = [];
    const current = new Map<PeerName, Map<string, Series>>();
    const add = (logged: LoggedEvent, bytes: number) => {
      const { event } = logged;
      const entry = { ...logged, bytes, order: this.#order++ };
      const name = seriesOf(event);
      if (event.type === 'listening' || !current.has(event.peer)) current.set(event.peer, new Map());
      const own = current.get(event.peer)!;
      if (name === null) return void kept.push(entry);
      const key = own.has(name) || own.size < MAX_SERIES || event.type === 'member' ? name : '';
      if (!own.has(key)) {
        own.set(key, { sampled: [], stride: 1, count: 0, latest: entry, meetsTarget: null, crossings: 0 });
        all.push(own.get(key)!);
        this.#series.push(own.get(key)!);
      }
      if (this.#add(own.get(key)!, entry)) kept.push(entry);
    };
    const events = () =>
      [...new Set([...kept, ...all.flatMap(({ sampled, latest }) => [...sampled, latest])])]
        .sort((one, other) => one.order - other.order)
        .map(({ event, index }) => ({ event, index }));
    return { add, events };
  }

  /** Returns whether the event crosses the target. */
  #add(series: Series, entry: Entry): boolean {
    series.latest = entry;
    if (series.count++ % series.stride === 0) {
      series.sampled.push(entry);
      this.#bytes += entry.bytes;
      if (this.#bytes > this.#limit) this.#thin();
    }
    const before = series.meetsTarget;
    series.meetsTarget = this.#meetsTarget(entry.event);
    return series.meetsTarget !== before && series.crossings++ < MAX_CROSSINGS;
  }

  /** Halves the longer series. */
  #thin(): void {
    const longest = this.#series.reduce((most, { sampled }) => Math.max(most, sampled.length), 0);
    for (const series of this.#series) {
      if (series.sampled.length < Math.max(3, longest / 2)) continue;
      for (const [k, { bytes }] of series.sampled.entries()) if (k % 2 === 1) this.#bytes -= bytes;
      series.sampled = series.sampled.filter((_, k) => k % 2 === 0);
      series.stride *= 2;
      this.isThinned = true;
    }
    // The many short series of a large swarm cannot be thinned, and must not be searched after every event.
    this.#limit = Math.max(MAX_SAMPLED_BYTES, 1.1 * this.#bytes);
  }
}
