import type { PeerEvent } from '../../../peer/events/events.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import { parseEvent } from '../../events/event-schema.ts';
import { RunMetrics } from '../../events/run-metrics.ts';
import { LineSplitter } from '../../local/line-splitter.ts';
import { MAX_LINE_BYTES } from '../../local/supervised-peer.ts';
import { indexIn, runnerLineIn } from '../logs/read-log.ts';
import type { Workload } from '../workload.ts';

/** The most events buffered for a peer that has no shard yet. A peer gets its shard before it starts training. */
const MAX_BUFFERED_EVENTS = 1_000;

/** The state of a run in progress, built from a peer's event stream or from `events.jsonl`. */
export class FollowedRun {
  readonly name: string;
  readonly workload: Workload;
  readonly metrics: RunMetrics;
  /** Whether the runner has reported the end of the run. */
  isOver = false;
  readonly #lines = new LineSplitter(MAX_LINE_BYTES, (line) => this.#take(line));
  readonly #places = new Map<PeerName, number>();
  /** Events that each peer sent before it had a shard. */
  readonly #early = new Map<PeerName, PeerEvent[]>();

  /** @param metrics Those of a launch, which reads its own events. */
  constructor(name: string, workload: Workload, metrics = new RunMetrics(workload.outline)) {
    this.name = name;
    this.workload = workload;
    this.metrics = metrics;
  }

  push(chunk: Buffer): void {
    this.#lines.push(chunk);
  }

  #take(line: string): void {
    const event = parseEvent(line);
    const parsedLine = event ?? runnerLineIn(line);
    if (parsedLine === null) return;
    this.metrics.startedAtMs ??= parsedLine.atMs;
    if (event?.type === 'listening') this.metrics.growTo(event.run?.peers ?? 0);
    if (event !== null) this.#add(event, indexIn(line) ?? this.#placeOf(event));
    else if (parsedLine.type === 'run-ended') this.isOver = true;
    else if (parsedLine.type === 'peer-exited' && parsedLine.index < this.metrics.peers.length) {
      this.metrics.exited(parsedLine.index, parsedLine);
    }
  }

  #add(event: PeerEvent, place: number | null): void {
    const early = this.#early.get(event.peer) ?? [];
    if (place === null) {
      if (early.length < MAX_BUFFERED_EVENTS) early.push(event);
      this.#early.set(event.peer, early);
    } else if (place < this.metrics.peers.length) {
      this.#early.delete(event.peer);
      for (const each of [...early, event]) this.metrics.add(place, each);
    }
  }

  /** A peer's own output has no index, so its shard is used instead. The shard is known by the `ready` event. */
  #placeOf(event: PeerEvent): number | null {
    if ((event.type === 'listening' || event.type === 'ready') && event.shard !== null) {
      this.#places.set(event.peer, event.shard);
    }
    return this.#places.get(event.peer) ?? null;
  }
}
