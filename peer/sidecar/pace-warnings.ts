import type { Clock } from '../../src/support/clock.ts';
import type { Engine } from '../engine/engine.ts';
import { SIDECAR_TOO_SLOW_MESSAGE, TOO_SLOW_MESSAGE } from '../planner/estimate.ts';

/** A problem has to last for this much longer than it is absent. */
const LASTING_MS = 60_000;
/** One sync counts for at most this long, because the loop may have been paused before it. */
const MAX_SYNC_MS = 10_000;

/** Warns once about a slow link, and once about a slow sidecar. A low budget is known at once, but the others have to last. */
export class PaceWarnings {
  readonly #engine: Engine;
  readonly #clock: Clock;
  /** For how long each problem has lasted. It is removed once it has been reported. */
  readonly #lastedMs = new Map([
    ['LINK_TOO_SLOW', 0],
    ['SIDECAR_TOO_SLOW', 0],
  ]);
  #lastMs: number | null = null;

  constructor(engine: Engine, clock: Clock) {
    this.#engine = engine;
    this.#clock = clock;
  }

  /** Call after each sync. An outage, or a download by a joiner, also slows the updates, but will pass. */
  check(): void {
    const { node, planner } = this.#engine;
    const isSteady = () =>
      node.members.everyLive(
        ({ name, status }) =>
          node.metrics.network.connected.has(name) && (status?.state === 'training' || status?.state === 'finishing'),
      );
    const nowMs = this.#clock.nowMs();
    const elapsedMs = Math.min(MAX_SYNC_MS, nowMs - (this.#lastMs ?? nowMs));
    this.#lastMs = nowMs;
    const slowLinkMs = planner.estimate?.isTooSlow && isSteady() ? elapsedMs : -elapsedMs;
    this.#add('LINK_TOO_SLOW', planner.isBudgetTooLow ? LASTING_MS : slowLinkMs, TOO_SLOW_MESSAGE);
    this.#add('SIDECAR_TOO_SLOW', planner.limit === 'sidecar' ? elapsedMs : -elapsedMs, SIDECAR_TOO_SLOW_MESSAGE);
  }

  #add(code: 'LINK_TOO_SLOW' | 'SIDECAR_TOO_SLOW', ms: number, message: string): void {
    const lastedMs = this.#lastedMs.get(code);
    if (lastedMs === undefined) return;
    this.#lastedMs.set(code, Math.max(0, lastedMs + ms));
    if (lastedMs + ms < LASTING_MS) return;
    this.#lastedMs.delete(code);
    this.#engine.node.reporter.warn(code, message);
  }
}
