import type { ExchangeEstimate } from '../../peer/planner/estimate.ts';
import { referenceCosts } from '../../peer/planner/reference-costs.ts';
import type { StreamCosts } from '../../peer/planner/round-plan.ts';
import { sidecarPassMs } from '../../peer/planner/time-to-result.ts';
import type { Coding } from '../../src/config/simulation.ts';
import { type Clock, sleep } from '../../src/system/clock.ts';

export interface SyncActivity {
  readonly estimate?: ExchangeEstimate | null;
  /** Includes this peer. */
  readonly peersInReach: number;
}

/** Returns the time that a sidecar needs for one sync of its current plan, including the updates that it receives. */
export function syncWorkMs(activity: SyncActivity, parameters: number, streamCosts: StreamCosts): number {
  const { estimate, peersInReach } = activity;
  if (!estimate || peersInReach === 1) return 0;
  const { plan } = estimate;
  return sidecarPassMs(plan, { parameters, receivers: peersInReach - 1, streamCosts }) / plan.passRounds;
}

/** Makes a simulated loop wait for its sidecar's work. The costs are fixed, so that a run repeats on any machine. */
export class CodingTime {
  /** Undefined if coding is free. */
  readonly costs: StreamCosts | undefined;
  readonly #clock: Clock;
  readonly #coding: Coding;
  readonly #parameters: number;
  #busyUntilMs = 0;
  #blocksSteps = false;
  #waitedMs = 0;

  constructor(clock: Clock, coding: Coding, parameters: number) {
    this.costs = coding === 'free' ? undefined : referenceCosts(parameters);
    this.#clock = clock;
    this.#coding = coding;
    this.#parameters = parameters;
  }

  /** Call after a sync. Only one that runs in the background can overlap with the next steps. */
  charge(activity: SyncActivity, isInBackground: boolean): void {
    if (this.costs === undefined) return;
    this.#busyUntilMs = this.#clock.nowMs() + syncWorkMs(activity, this.#parameters, this.costs);
    this.#blocksSteps = !isInBackground || this.#coding === 'blocking';
  }

  async beforeStep(): Promise<void> {
    if (this.#blocksSteps) await this.#waitUntilIdle();
  }

  /** Returns how long the loop has waited since its last sync began. */
  async beforeSync(): Promise<number> {
    await this.#waitUntilIdle();
    const waitedMs = this.#waitedMs;
    this.#waitedMs = 0;
    return waitedMs;
  }

  async #waitUntilIdle(): Promise<void> {
    const leftMs = this.#busyUntilMs - this.#clock.nowMs();
    if (leftMs <= 0) return;
    this.#waitedMs += leftMs;
    await sleep(this.#clock, leftMs);
  }
}
