import type { PeerEvent } from '../../peer/events/events.ts';

/**
 * A process may have trained for this long after its last event, plus this fraction of the run, because recurring events are
 * thinned out. If the swarm has advanced by more, a log is missing.
 */
const UNLOGGED = { ms: 3_000, share: 0.01 };

/** A time in which one process trained, or in which any did. */
interface Span {
  readonly fromMs: number;
  toMs: number;
  /** The swarm's sample count at either end. Older logs do not have the first. */
  readonly fromSamples: number | null;
  toSamples: number;
  /** Whether it continues earlier training, from a checkpoint or in a log whose beginning is missing. */
  readonly isContinued: boolean;
}

interface Process {
  span: Span | null;
  /** The samples or steps of its checkpoint. */
  restored: number;
  isContinued: boolean;
  isTraining: boolean;
}

/** The clock of a run. It runs while at least one peer trains, in any launch. See docs/concepts/time-to-target.md. */
export class TrainingClock {
  readonly #spans: Span[] = [];
  /** The latest process of each peer. */
  readonly #processes = new Map<number, Process>();
  readonly #trained = new Set<number>();
  #merged: Span[] | null = null;
  /** Whether the log of some peer begins with a resumed process. */
  hasPartialLog = false;

  add(index: number, event: PeerEvent): void {
    if (event.type === 'listening' || !this.#processes.has(index))
      this.#processes.set(index, { span: null, restored: 0, isContinued: false, isTraining: false });
    const process = this.#processes.get(index)!;
    if (event.type === 'listening') process.restored = event.run?.resumedAt ?? 0;
    if (event.type === 'restored') process.restored = event.samples;
    process.isContinued ||= process.restored > 0;
    if (event.type === 'started') {
      // A loop that joins late skips to the step of the others, and the swarm's count includes the skipped steps.
      const skipped = Math.max(0, (event.samples ?? 0) - process.restored);
      this.#begin(process, event.atMs, event.swarmSamples === undefined ? null : event.swarmSamples - skipped);
    }
    if (event.type === 'progress' && process.span === null) {
      process.isContinued ||= event.progress.samples > 0;
      this.#begin(process, event.atMs, null);
    }
    // If the final model has missed the target, the time of the vote counts too.
    if (event.type === 'warning' && event.code === 'TARGET_LOST') process.isTraining = true;
    const { span } = process;
    if (span === null) return;
    this.hasPartialLog ||= span.isContinued && !this.#trained.has(index);
    this.#trained.add(index);
    const counts = event.type === 'progress' ? event.progress : 'swarmSamples' in event ? event : null;
    span.toSamples = Math.max(span.toSamples, counts?.swarmSamples ?? 0);
    if (process.isTraining) span.toMs = Math.max(span.toMs, event.atMs);
    if (event.type === 'finishing') process.isTraining = false;
    this.#merged = null;
  }

  /** Returns for how long the swarm had trained at a moment. After the end of training, the clock keeps running. */
  secondsAt(atMs: number): number {
    const spans = this.#union;
    const ms = spans.map((span) =>
      Math.max(0, (span === spans.at(-1) ? atMs : Math.min(atMs, span.toMs)) - span.fromMs),
    );
    return ms.reduce((sum, each) => sum + each, 0) / 1000;
  }

  /** When the first step began, in milliseconds since the epoch. Null until then. */
  get fromMs(): number | null {
    return this.#union[0]?.fromMs ?? null;
  }

  /** When training was last observed. */
  get toMs(): number | null {
    return this.#union.at(-1)?.toMs ?? null;
  }

  /** The training time so far. */
  get seconds(): number | null {
    const { toMs } = this;
    return toMs === null ? null : this.secondsAt(toMs);
  }

  /** The durations in seconds for which no peer trained. */
  get pauses(): number[] {
    const spans = this.#union;
    return spans.slice(1).map(({ fromMs }, before) => (fromMs - spans[before]!.toMs) / 1000);
  }

  hasPausedBefore(atMs: number): boolean {
    return (this.#union[1]?.fromMs ?? Number.POSITIVE_INFINITY) <= atMs;
  }

  /** Whether the swarm has also trained before the logs begin, or in one of their pauses. */
  get lacksLogs(): boolean {
    const spans = this.#union;
    if (spans[0]?.isContinued) return true;
    const ms = 1000 * (this.seconds ?? 0);
    const samples = spans.reduce((sum, span) => sum + span.toSamples - (span.fromSamples ?? 0), 0);
    const tolerated = (samples / ms) * (UNLOGGED.ms + UNLOGGED.share * ms);
    let logged = 0;
    for (const { fromSamples, toSamples } of spans) {
      if ((fromSamples ?? 0) - logged > tolerated) return true;
      logged = Math.max(logged, toSamples);
    }
    return false;
  }

  #begin(process: Process, atMs: number, fromSamples: number | null): void {
    const { isContinued } = process;
    process.span = { fromMs: atMs, toMs: atMs, fromSamples, toSamples: fromSamples ?? 0, isContinued };
    process.isTraining = true;
    this.#spans.push(process.span);
  }

  /** The disjoint spans in which any peer trained, in order. */
  get #union(): readonly Span[] {
    this.#merged ??= unionOf(this.#spans);
    return this.#merged;
  }
}

function unionOf(spans: readonly Span[]): Span[] {
  const union: Span[] = [];
  for (const span of spans.toSorted((one, other) => one.fromMs - other.fromMs)) {
    const last = union.at(-1);
    if (last === undefined || span.fromMs > last.toMs) union.push({ ...span });
    else {
      last.toMs = Math.max(last.toMs, span.toMs);
      last.toSamples = Math.max(last.toSamples, span.toSamples);
    }
  }
  return union;
}
