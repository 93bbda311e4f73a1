import type { Engine } from '../../../peer/engine/engine.ts';
import {
  isSidecarTooSlow,
  LOOP_LIMITS,
  SIDECAR_TOO_SLOW_MESSAGE,
  TOO_SLOW_MESSAGE,
} from '../../../peer/planner/estimate.ts';
import type { Clock } from '../../../src/system/clock.ts';

/** A problem has to last for this much longer than it is absent. */
const LASTING_MS = { LINK_TOO_SLOW: 60_000, SIDECAR_TOO_SLOW: 60_000, SLOWER_THAN_ONE_MACHINE: 4_000 };
/** Mixed shards may look skewed for a few passes, but not for this many steps. */
const LASTING_SKEW_STEPS = 80;
/** One sync counts for at most this fraction of that, because the loop may have been paused before it. */
const MAX_SYNC_SHARE = 1 / 6;

/** Warns once about each problem with the pace. A low budget is known at once, but the others have to last. */
export class PaceWarnings {
  readonly #engine: Engine;
  readonly #clock: Clock;
  /** For how long each problem has lasted. It is removed once it has been reported. */
  readonly #lastedMs = new Map(Object.keys(LASTING_MS).map((code) => [code, 0]));
  #skewedSteps = 0;
  #lastMs: number | null = null;

  constructor(engine: Engine, clock: Clock) {
    this.#engine = engine;
    this.#clock = clock;
  }

  /** Call after each sync, with its steps. An outage, or a download by a joiner, also slows the updates, but will pass. */
  check(steps: number): void {
    const { node, planner } = this.#engine;
    const isSteady = () =>
      node.members.everyLive(
        ({ name, status }) =>
          node.metrics.network.connected.has(name) && (status?.state === 'training' || status?.state === 'finishing'),
      );
    const nowMs = this.#clock.nowMs();
    const elapsedMs = nowMs - (this.#lastMs ?? nowMs);
    this.#lastMs = nowMs;
    const { estimate } = planner;
    const track = (code: keyof typeof LASTING_MS, isPresent: boolean, message: () => string) => {
      const ms = Math.min(elapsedMs, MAX_SYNC_SHARE * LASTING_MS[code]);
      this.#add(code, isPresent ? ms : -ms, message);
    };
    if (estimate === null) return;
    this.#skewedSteps = planner.isSkewed && estimate.isTooSlow && isSteady() ? this.#skewedSteps + steps : 0;
    if (planner.isBudgetTooLow || this.#skewedSteps >= LASTING_SKEW_STEPS)
      this.#add('LINK_TOO_SLOW', LASTING_MS.LINK_TOO_SLOW, () => TOO_SLOW_MESSAGE);
    track('LINK_TOO_SLOW', estimate.isTooSlow && isSteady(), () => TOO_SLOW_MESSAGE);
    track('SIDECAR_TOO_SLOW', isSidecarTooSlow(estimate), () => SIDECAR_TOO_SLOW_MESSAGE);
    track('SLOWER_THAN_ONE_MACHINE', (estimate.byClock ?? 1) < 1 && isSteady(), () => {
      const problem = 'this swarm will probably be slower than one machine with all the data';
      return `${problem}, mostly because of the ${estimate.limit}; ${LOOP_LIMITS[estimate.limit!]}`;
    });
  }

  #add(code: keyof typeof LASTING_MS, ms: number, message: () => string): void {
    const lastedMs = this.#lastedMs.get(code);
    if (lastedMs === undefined) return;
    this.#lastedMs.set(code, Math.max(0, lastedMs + ms));
    if (lastedMs + ms < LASTING_MS[code]) return;
    this.#lastedMs.delete(code);
    this.#engine.node.reporter.warn(code, message());
  }
}
