import { densityAtRate } from '../../src/codecs/rate-encoder.ts';
import { MovingAverage } from '../../src/support/moving-average.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import type { RoundOutput } from '../replica/hosts/replica-host.ts';
import type { ExchangeSetting } from '../replica/publishing/publisher.ts';
import type { ControlComponents, ExchangeControl } from './exchange-control.ts';
import { isUpdateDue } from './round-barrier.ts';
import type { RoundPlan } from './round-plan.ts';
import { RoundPlanner } from './round-planner.ts';

/** If waiting for the other peers takes more than this fraction of the rounds, some peer is slow, so the waiting stops. */
const MAX_WAITED_SHARE = 0.1;
/** One wait counts for at most this fraction of a round, because peers that are out of phase need one long wait. */
const MAX_COUNTED_SHARE = 0.5;
const WAITED_SMOOTHING = 0.1;
/** The waiting is tried again after this many rounds, and after twice as many each further time. */
const FIRST_PAUSE_ROUNDS = 32;

/** Plans the rounds of the `adaptive` strategy for a learner. */
export class AdaptiveControl implements ExchangeControl {
  readonly #components: ControlComponents;
  readonly #planner: RoundPlanner;
  readonly #batchSize: number;
  #plan: RoundPlan = { steps: 1, rate: 1, waits: false };
  #waitedShare = new MovingAverage(WAITED_SMOOTHING);
  #blockedMs = 0;
  #pauseRounds = FIRST_PAUSE_ROUNDS;
  /** The number of rounds until waiting is allowed again. */
  #roundsToWaiting = 0;

  constructor(components: ControlComponents, { layout, exchange, batchSize }: SwarmConfig) {
    const { budgetBytesPerSecond: budget } = exchange;
    const logBytes = components.log.maxBytes;
    this.#components = components;
    this.#batchSize = batchSize;
    this.#planner = new RoundPlanner(components, { parameters: layout.size, budget, logBytes, isCodingBlocking: true });
    this.#waitedShare.add(0);
  }

  get patienceMs(): number {
    return this.#plan.waits ? this.#plan.steps * this.#planner.stepMs : 0;
  }

  get expectsUpdate(): boolean {
    const { members, swarm } = this.#components;
    return members.live().some((member) => isUpdateDue(member, swarm.own, this.#plan.steps * this.#batchSize));
  }

  setting(): ExchangeSetting {
    const { members, swarm } = this.#components;
    const isAfterWait = this.#plan.waits && members.trainers().every(({ samples }) => samples >= swarm.own);
    this.#plan = this.#planner.plan(this.#roundsToWaiting === 0);
    const { steps, rate } = this.#plan;
    return { localSteps: steps, partitions: 1, density: densityAtRate(rate), rate, isAfterWait };
  }

  ended({ frame, localSteps, computeMs, codecMs }: RoundOutput): void {
    const { clock, counters } = this.#components;
    this.#planner.link.sent(frame!.sequence, frame!.bytes.length, clock.nowMs());
    if (localSteps === 0) return;
    this.#planner.recordSteps(computeMs / localSteps, 0);
    this.#planner.recordCoding(codecMs, this.#plan.rate);
    this.#limitWaiting((counters.blockedMs - this.#blockedMs) / Math.max(1, computeMs));
    this.#blockedMs = counters.blockedMs;
  }

  #limitWaiting(waitedShare: number): void {
    if (this.#roundsToWaiting > 0) this.#roundsToWaiting--;
    if (!this.#plan.waits) return;
    this.#waitedShare.add(Math.min(waitedShare, MAX_COUNTED_SHARE));
    if (this.#waitedShare.value! <= MAX_WAITED_SHARE) return;
    this.#roundsToWaiting = this.#pauseRounds;
    this.#pauseRounds *= 2;
    this.#waitedShare = new MovingAverage(WAITED_SMOOTHING);
    this.#waitedShare.add(0);
  }
}
