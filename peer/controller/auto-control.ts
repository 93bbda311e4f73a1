import type { PeerName } from '../../src/sum/origin.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import { isGossip } from '../../src/swarm-config.ts';
import type { RoundOutput } from '../replica/hosts/replica-host.ts';
import type { ExchangeSetting } from '../replica/publishing/publisher.ts';
import type { ControlComponents, ExchangeControl } from './exchange-control.ts';
import { LinkCapacity } from './link-capacity.ts';
import { RoundMeter, type RoundStatistics } from './round-meter.ts';
import { TransitMeter } from './transit-meter.ts';
import { bytesPerSecondOf, type Conditions, frameBytesOf, LOW_DENSITY, tune } from './tune.ts';

/** The interval between decisions. Receivers acknowledge at least once per second, so each decision has new data. */
export const DECISION_MS = 1_000;
/** The controller aims at this fraction of the budget, so that it never overshoots by more than 5%. */
const BUDGET_SHARE = 0.95;
/** Relative density changes smaller than this are ignored. */
const NOTICED_CHANGE = 0.04;
/**
 * Updates get at least this fraction of the allowed rate, because other traffic, such as handshakes, comes in bursts.
 */
const LEAST_UPDATE_SHARE = 0.5;
/** The normal variation in transit time caused by the timers at both ends. Two round times are allowed on top of it. */
const TRANSIT_SLACK_MS = 150;
/** The cap on the factor that corrects the predicted egress. A larger error is treated as a transient burst. */
const MAX_CORRECTION = 4;

/**
 * Adjusts the local steps, partitions and density about once per second, to keep this peer's egress at its budget or at
 * the capacity of its link. Each change emits a `tuned` event. See docs/algorithm.md.
 */
export class AutoControl implements ExchangeControl {
  readonly #components: ControlComponents;
  readonly #config: SwarmConfig;
  readonly #transits = new TransitMeter();
  readonly #rounds: RoundMeter;
  readonly #budgetBytesPerSecond: number | null;
  #capacity: LinkCapacity | null = null;
  #setting: ExchangeSetting;
  #startMs: number | null = null;
  /** The value of `counters.blockedMs` at the last decision. */
  #blockedMs = 0;

  constructor(components: ControlComponents, config: SwarmConfig) {
    const { localSteps, partitions, density, budgetBytesPerSecond } = config.exchange;
    this.#components = components;
    this.#config = config;
    // Without a budget, start in the middle of the useful density range, because congestion is detected late.
    this.#setting = { localSteps, partitions, density: budgetBytesPerSecond === null ? 2 * LOW_DENSITY : density };
    this.#budgetBytesPerSecond = budgetBytesPerSecond;
    this.#rounds = new RoundMeter(components, isGossip(config));
  }

  setting(): ExchangeSetting {
    const { clock, source, members } = this.#components;
    const nowMs = clock.nowMs();
    const isAwaited = (peer: PeerName) => members.isAwaited(peer);
    this.#transits.observe(source.acknowledgedCounts(isAwaited), nowMs);
    if (this.#startMs === null) {
      this.#startMs = nowMs;
      this.#rounds.begin();
    }
    if (this.#rounds.rounds > 0 && nowMs - this.#startMs >= DECISION_MS) this.#decide(nowMs);
    return this.#setting;
  }

  ended(output: RoundOutput): void {
    const { frame } = output;
    if (frame === null) return;
    const nowMs = this.#components.clock.nowMs();
    this.#transits.published(frame.sequence, frame.bytes.length, nowMs);
    this.#rounds.ended(output, frameBytesOf(this.#setting, this.#config.layout.size));
  }

  #decide(nowMs: number): void {
    const { members, delays, counters, reporter } = this.#components;
    const contributing = members.contributing();
    const receivers = contributing - 1;
    const elapsedMs = nowMs - this.#startMs!;
    const seen = this.#rounds.take(elapsedMs, counters.blockedMs - this.#blockedMs);
    this.#startMs = nowMs;
    this.#blockedMs = counters.blockedMs;
    if (receivers === 0) return;
    const ageMs = seen.residualMs + delays.delayMs;
    const parameters = this.#config.layout.size;
    const conditions: Conditions = {
      parameters,
      receivers,
      stepMs: seen.stepMs,
      restMs: seen.restMs,
      lastingBytesPerSecond: 0,
      bytesPerSecond: 0,
      isBudget: this.#budgetBytesPerSecond !== null,
      correction: 1,
      ageSteps: ageMs / seen.stepMs,
      residualShare: seen.residualShare,
    };
    const correction = correctionOf(seen, receivers);
    const capacity = this.#capacityFrom(bytesPerSecondOf(this.#setting, { ...conditions, correction }));
    const takenBytesPerSecond = this.#transits.takenBytesPerSecond();
    const slackMs = 2 * (seen.stepMs * this.#setting.localSteps + seen.restMs) + TRANSIT_SLACK_MS;
    capacity.observe({
      nowMs,
      elapsedMs,
      sentBytesPerSecond: seen.sentBytesPerSecond,
      deliveredBytesPerSecond: takenBytesPerSecond && receivers * takenBytesPerSecond + seen.otherBytesPerSecond,
      queueMs: Math.max(0, this.#transits.excessMs(DECISION_MS, nowMs) - slackMs),
    });
    const allowed = capacity.allowedBytesPerSecond;
    const forUpdates = (bytesPerSecond: number) =>
      Math.max(LEAST_UPDATE_SHARE * bytesPerSecond, bytesPerSecond - seen.otherBytesPerSecond);
    const next = tune(this.#setting, {
      ...conditions,
      correction,
      lastingBytesPerSecond: forUpdates(capacity.lastingBytesPerSecond),
      bytesPerSecond: forUpdates(allowed),
    });
    if (!differs(this.#setting, next)) return;
    this.#setting = next;
    reporter.emit({
      type: 'tuned',
      ...next,
      reason: capacity.isDraining ? 'queue' : 'egress',
      allowedBytesPerSecond: allowed,
      sentBytesPerSecond: seen.sentBytesPerSecond,
      ageSeconds: ageMs / 1000,
      residueShare: seen.residualShare,
    });
  }

  #capacityFrom(sentBytesPerSecond: number): LinkCapacity {
    const budget = this.#budgetBytesPerSecond;
    // Assume that the link can carry the budget until a queue shows otherwise.
    this.#capacity ??=
      budget === null
        ? new LinkCapacity(sentBytesPerSecond, Number.POSITIVE_INFINITY)
        : new LinkCapacity(Number.POSITIVE_INFINITY, BUDGET_SHARE * budget);
    return this.#capacity;
  }
}

/** Returns the ratio of actual to predicted egress, from the measured frame size and number of copies sent. */
function correctionOf({ length, copies }: RoundStatistics, receivers: number): number {
  const quotient = (length * (copies ?? receivers)) / receivers;
  return Math.min(MAX_CORRECTION, Math.max(1 / MAX_CORRECTION, quotient));
}

function differs(one: ExchangeSetting, other: ExchangeSetting): boolean {
  if (one.localSteps !== other.localSteps || one.partitions !== other.partitions) return true;
  return Math.abs(Math.log(one.density / other.density)) > NOTICED_CHANGE;
}
