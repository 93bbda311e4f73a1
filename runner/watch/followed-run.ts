import type { PeerEvent } from '../../peer/events/events.ts';
import type { Manifest } from '../../src/manifest.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { parseEvent } from '../local/event-schema.ts';
import { LineSplitter } from '../local/line-splitter.ts';
import { MAX_LINE_BYTES } from '../local/peer-process.ts';
import { indexIn, runnerLineIn } from '../logs/read-log.ts';
import { RunMetrics } from '../sinks/run-metrics.ts';

/** Of a peer that has no shard yet: it has one before it trains. */
const MOST_EARLY = 1_000;

/** A run of which more and more is known, from what its peers print or its `events.jsonl`. */
export class FollowedRun {
  readonly manifest: Manifest;
  readonly metrics: RunMetrics;
  /** Null before anything was told. */
  startedAtMs: number | null = null;
  /** Whoever ran it has said that it is over. */
  isOver = false;
  readonly #lines = new LineSplitter(
    MAX_LINE_BYTES,
    (line) => this.#take(line),
    () => {},
  );
  readonly #places = new Map<PeerName, number>();
  /** What a peer has told before it had a shard. */
  readonly #early = new Map<PeerName, PeerEvent[]>();

  constructor(manifest: Manifest) {
    this.manifest = manifest;
    this.metrics = new RunMetrics(manifest);
  }

  push(chunk: Buffer): void {
    this.#lines.push(chunk);
  }

  #take(line: string): void {
    const event = parseEvent(line);
    const told = event ?? runnerLineIn(line);
    if (told === null) return;
    this.startedAtMs ??= told.atMs;
    if (event !== null) this.#add(event, indexIn(line) ?? this.#placeOf(event));
    else if (told.type === 'run-ended') this.isOver = true;
    else if (told.type === 'peer-exited' && told.index < this.metrics.peers.length) {
      this.metrics.exited(told.index, told);
    }
  }

  #add(event: PeerEvent, place: number | null): void {
    const early = this.#early.get(event.peer) ?? [];
    if (place === null) {
      if (early.length < MOST_EARLY) early.push(event);
      this.#early.set(event.peer, early);
    } else if (place < this.metrics.peers.length) {
      this.#early.delete(event.peer);
      for (const each of [...early, event]) this.metrics.add(place, each);
    }
  }

  /** What a peer itself prints has none: it is that of its shard, which it tells by the time that it is ready. */
  #placeOf(event: PeerEvent): number | null {
    if ((event.type === 'listening' || event.type === 'ready') && event.shard !== null) {
      this.#places.set(event.peer, event.shard);
    }
    return this.#places.get(event.peer) ?? null;
  }
}
