import type { PeerEvent } from '../../../peer/events/events.ts';
import type { Clock } from '../../../src/system/clock.ts';
import { MAX_SERIES, seriesOf } from '../../events/event-series.ts';
import type { Entry } from './protocol.ts';

/** A journal takes every entry up to this size. */
export const COMPLETE_BYTES = 2 ** 24;
/** Beyond that, the interval between recurring entries begins at a second, and doubles with each of these. */
const DOUBLING_BYTES = 2 ** 23;
/** The lines of output that each interval keeps, which is enough for a traceback. */
const KEPT_LINES = 100;
/** The latest entries of one kind, which wait for the end of an interval. */
interface Series {
  readonly shard: number;
  readonly entries: Entry[];
  omittedLines: number;
}

/** Writes an agent's entries. A long journal keeps ever fewer of those that recur, so that it stays below 250 MB. */
export class Journal {
  readonly #append: (line: string) => void;
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #held = new Map<string, Series>();
  #bytes: number;
  #flushedMs: number;

  /** @param bytes The size of the file so far. */
  constructor(append: (line: string) => void, clock: Pick<Clock, 'nowMs'>, bytes: number) {
    this.#append = append;
    this.#clock = clock;
    this.#bytes = bytes;
    this.#flushedMs = clock.nowMs();
  }

  write(entry: Entry): void {
    const key = this.#bytes < COMPLETE_BYTES ? null : seriesOfEntry(entry);
    if (key === null || !('shard' in entry)) {
      this.#flush();
      this.#add(entry);
      return;
    }
    if (!this.#held.has(key) && this.#held.size >= MAX_SERIES) return;
    const series = this.#held.get(key) ?? { shard: entry.shard, entries: [], omittedLines: 0 };
    // The series are written in the order of their latest entries.
    this.#held.delete(key);
    this.#held.set(key, series);
    if (series.entries.push(entry) <= (entry.type === 'output' ? KEPT_LINES : 1)) return;
    series.entries.shift();
    if (entry.type === 'output') series.omittedLines++;
  }

  /** Call often. It writes the held entries if their interval has passed. */
  poll(): void {
    const intervalMs = 1000 * 2 ** Math.floor((this.#bytes - COMPLETE_BYTES) / DOUBLING_BYTES);
    if (this.#clock.nowMs() - this.#flushedMs >= intervalMs) this.#flush();
  }

  #flush(): void {
    this.#flushedMs = this.#clock.nowMs();
    for (const { shard, entries, omittedLines } of this.#held.values()) {
      if (omittedLines > 0) this.#add({ type: 'output', shard, text: `murmur: ${omittedLines} lines omitted\n` });
      for (const entry of entries) this.#add(entry);
    }
    this.#held.clear();
  }

  #add(entry: Entry): void {
    const line = JSON.stringify(entry);
    const wasComplete = this.#bytes < COMPLETE_BYTES;
    this.#bytes += Buffer.byteLength(line) + 1;
    this.#append(line);
    if (wasComplete && this.#bytes >= COMPLETE_BYTES)
      this.#add({
        type: 'notice',
        text: 'a host has logged 16 MiB, and from now on keeps only samples of its scores and output',
      });
  }
}

/** Returns what the entries have in common that this one makes obsolete, or null if it has to be written. */
function seriesOfEntry(entry: Entry): string | null {
  if (entry.type === 'output') return `${entry.shard} output`;
  if (entry.type !== 'event') return null;
  const series = seriesOf(entry.event as PeerEvent);
  return series && `${entry.shard} ${series}`;
}
