import type { Clock } from '../../src/support/clock.ts';
import type { Engine } from '../engine/engine.ts';
import { TOO_SLOW_MESSAGE } from '../planner/estimate.ts';

/** The link has to be too slow for this much longer than it is fast enough. */
const SLOW_MS = 60_000;
/** One sync counts for at most this long, because the loop may have been paused before it. */
const MAX_SYNC_MS = 10_000;

/** Warns once if the swarm may be slower than one machine. A low budget is known at once, but a slow link has to last. */
export class SlowLinkWarning {
  readonly #engine: Engine;
  readonly #clock: Clock;
  #slowMs = 0;
  #lastMs: number | null = null;
  #hasWarned = false;

  constructor(engine: Engine, clock: Clock) {
    this.#engine = engine;
    this.#clock = clock;
  }

  /** Call after each sync. An outage, or a download by a joiner, also slows the updates, but will pass. */
  check(): void {
    if (this.#hasWarned) return;
    const { node, planner } = this.#engine;
    const isSteady = () =>
      node.members.everyLive(
        ({ name, status }) =>
          node.metrics.network.connected.has(name) && (status?.state === 'training' || status?.state === 'finishing'),
      );
    const nowMs = this.#clock.nowMs();
    const elapsedMs = Math.min(MAX_SYNC_MS, nowMs - (this.#lastMs ?? nowMs));
    this.#lastMs = nowMs;
    this.#slowMs = Math.max(0, this.#slowMs + (planner.estimate?.isTooSlow && isSteady() ? elapsedMs : -elapsedMs));
    if (this.#slowMs < SLOW_MS && !planner.isBudgetTooLow) return;
    this.#hasWarned = true;
    node.reporter.warn('LINK_TOO_SLOW', TOO_SLOW_MESSAGE);
  }
}
