import type { PeerEvent } from '../../peer/events/events.ts';
import { Series } from './series.ts';

/** The samples that one peer has trained on in all of its logged processes, including those that a crash has made it repeat. */
export class TrainedSamples {
  total = 0;
  readonly #history = new Series<{ readonly atMs: number; readonly total: number }>();
  /** The peer's own count in its latest event. A checkpoint restores an earlier count. */
  #own = 0;
  /** The count up to which `total` is complete, or null before the first process has started. */
  #counted: number | null = null;
  /** The count up to which its earlier processes may have trained. A loop may skip steps beyond that. */
  #trainedAtMost = 0;
  #stoppedAtMs: number | null = null;

  /** Takes the events as the peer has reported them. */
  add(event: PeerEvent): void {
    if (event.type === 'listening') this.#own = 0;
    if (event.type === 'restored' || event.type === 'started') this.#own = event.samples ?? this.#own;
    if (event.type === 'listening') this.#trainedAtMost = event.run === undefined ? Number.POSITIVE_INFINITY : 0;
    if (event.type === 'restored') this.#trainedAtMost = event.samples;
    if (event.type === 'finishing') this.#stoppedAtMs = event.atMs;
    if (event.type === 'started' || (event.type === 'warning' && event.code === 'TARGET_LOST'))
      this.#stoppedAtMs = null;
    if (event.type === 'started') {
      // The last process may have trained on after its last event. Its checkpoint or the other peers have that count.
      this.total += Math.max(0, Math.min(this.#own, this.#trainedAtMost) - (this.#counted ?? this.#own));
      this.#count(event.atMs, this.#own);
    }
    if (event.type === 'progress') this.#count(event.atMs, event.progress.samples);
    if (event.type === 'finished') this.#count(event.atMs, event.report.samples);
  }

  /** Returns the total at a moment, interpolated between two events. */
  at(atMs: number): number {
    const { points } = this.#history;
    const next = points.findIndex((point) => point.atMs > atMs);
    if (next <= 0) return next === 0 ? 0 : this.total;
    const [before, after] = [points[next - 1]!, points[next]!];
    return before.total + ((after.total - before.total) * (atMs - before.atMs)) / (after.atMs - before.atMs);
  }

  #count(atMs: number, own: number): void {
    this.total += Math.max(0, own - this.#own);
    this.#own = this.#counted = own;
    this.#history.add({ atMs: this.#stoppedAtMs ?? atMs, total: this.total });
  }
}
