import type { UpdateSource } from '../../protocols/updates/update-source.ts';
import { densityAtRate } from '../../src/codecs/rate-encoder.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { MovingAverage } from '../../src/support/moving-average.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { EventReporter } from '../events/event-reporter.ts';
import type { Limit } from '../events/events.ts';
import type { Inbox } from '../feeds/inbox.ts';
import type { Members } from '../membership/members.ts';
import type { SplitWatch } from '../membership/split-watch.ts';
import type { DelayMeter } from '../progress/delay-meter.ts';
import { DensityCeiling } from './density-ceiling.ts';
import { type ExchangeEstimate, estimateOf } from './estimate.ts';
import { GOSSIP_SHARE, GossipWindow } from './gossip-window.ts';
import { LinkEstimate, type MeasuredLink } from './link-estimate.ts';
import { PlanCache } from './plan-cache.ts';
import {
  BUDGET_SHARE,
  isLinkBound,
  LINK_SHARE,
  type PlanningConditions,
  ROUND_OVERHEAD_BYTES,
  type RoundPlan,
} from './round-plan.ts';
import { StepCapacity } from './step-capacity.ts';
import { StreamCostMeter } from './stream-cost-meter.ts';
import { loopWorkOf, type Streaming } from './time-to-result.ts';
import { WaitingLimit } from './waiting-limit.ts';

/** Weight of the latest measurement in the moving averages. */
const SMOOTHING = 0.25;
/** The minimum time between `tuned` events. */
const EVENT_MS = 1_000;
/** A `tuned` event is emitted if the rate changes by at least this factor, or if the steps per round change. */
const NOTICED_FACTOR = 1.25;
/** The step time that is assumed until one has been measured. It is long, so that the first round has one step. */
const FIRST_STEP_MS = 60_000;
const FLOAT_BITS = 32;

export interface RoundPlannerComponents {
  readonly clock: Clock;
  readonly source: UpdateSource;
  readonly members: Members;
  readonly inbox: Pick<Inbox, 'acceptedBytes'>;
  readonly split: Pick<SplitWatch, 'contributing'>;
  readonly delays: DelayMeter;
  readonly reporter: EventReporter;
  /** Returns the part of the budget that is not spent on forwarding the updates of other peers. */
  readonly budget: () => number | null;
}

export interface RoundPlannerInit extends Pick<PlanningConditions, 'parameters' | 'logBytes' | 'isAccelerated'> {
  /** If set, the planner uses this plan instead of its own. */
  readonly pinned?: PinnedPlan;
  /** Whether a pinned plan depends on the link, which then has to be measured. */
  readonly measuresLink?: boolean;
  readonly batchSize: number;
  /** The number of updates that a planned round is split into. */
  readonly partitions: number;
  /** The highest rate of the codec, in bits per parameter. */
  readonly maxRate: number;
  /** Whether a peer may ever wait for the others between rounds. */
  readonly mayWait: boolean;
  readonly streaming: Streaming;
  /** The length of the run in steps per peer, if known. */
  readonly maxSteps?: number | null;
  readonly isGossip: boolean;
  /** The limit on the average upload rate in bytes per second, or null for none. */
  readonly budget: number | null;
}

/** The local steps, partitions and density of one round. */
export interface ExchangeSetting {
  /** The number of optimizer steps in the round (H in docs/concepts/exchange.md). */
  readonly localSteps: number;
  /** The number of equal partitions of the model (P in docs/concepts/exchange.md). Each round publishes one. */
  readonly partitions: number;
  /** The fraction of the partition's entries that is sent. */
  readonly density: number;
  /** The size of the update in bits per parameter, or infinity to empty the residual. Omitted in a pinned plan. */
  readonly rate?: number | undefined;
}

/**
 * Returns a round's settings, given the samples that the swarm has trained on, and the bytes that the link carries to each
 * receiver during a step. The latter is omitted unless the link is measured.
 */
export type PinnedPlan = (swarmSamples: number, linkBytesPerStep?: number) => ExchangeSetting;

export interface PlannedRound extends ExchangeSetting, Pick<RoundPlan, 'waits' | 'passRounds' | 'collectSteps'> {}

/** A forwarder's name, and the rate at which it lets this peer publish. */
export interface ForwarderOffer {
  readonly name: PeerName;
  readonly bytesPerSecond: number;
}

/**
 * Measures the link, the step time and the coding cost, and plans each round from these measurements. See
 * docs/concepts/exchange.md.
 */
export class RoundPlanner {
  readonly link: LinkEstimate;
  readonly streamCosts: StreamCostMeter;
  readonly ceiling = new DensityCeiling();
  readonly #components: RoundPlannerComponents;
  readonly #init: RoundPlannerInit;
  readonly #stepMs = new MovingAverage(SMOOTHING);
  readonly #fixedMs = new MovingAverage(SMOOTHING);
  readonly #loopWork = new MovingAverage(SMOOTHING);
  readonly #plans = new PlanCache();
  readonly #stepCapacity = new StepCapacity();
  readonly #waitingLimit = new WaitingLimit();
  /** Congestion control for gossip. Null if the peers connect directly, or if the plan is pinned. */
  readonly #window: GossipWindow | null;
  #reported: (RoundPlan & { readonly atMs: number }) | null = null;

  /** The fraction of the residual that the latest update left unpublished, if the encoder measures it. */
  residualShare: number | undefined;
  /**
   * The expected speed-up and bottleneck of the latest plan. Null if there are no receivers, or if no step has been
   * timed yet.
   */
  estimate: ExchangeEstimate | null = null;
  /** Whether the budget is so low that the swarm may be slower than one machine, even on an unlimited link. */
  isBudgetTooLow = false;
  /** Whether the shards have been found to be non-IID. */
  isSkewed = false;
  /** Whether most of the change in the weights is in sparse tables, such as embeddings. */
  trainsTables = false;
  /** The bytes per step that this peer uploads besides its updates, such as control variates. */
  reservedBytesPerStep = 0;
  /** Whether the latest plan's updates are sparse, and would be larger if the link and the budget allowed it. */
  isLinkBound = false;
  /** The offer of the forwarder in use, or null while this peer itself uploads each update to every receiver. */
  forwarder: ForwarderOffer | null = null;

  constructor(components: RoundPlannerComponents, init: RoundPlannerInit) {
    const { clock, source, members } = components;
    const receivedCounts = () =>
      source.receivedCounts((peer) => members.isActive(peer) || peer === this.forwarder?.name);
    const isLinkBound = () => this.isLinkBound;
    this.link = new LinkEstimate({ clock, source, receivedCounts, isLinkBound });
    this.#components = components;
    this.#init = init;
    this.streamCosts = new StreamCostMeter(init.parameters);
    this.#window = init.isGossip && init.pinned === undefined ? new GossipWindow(clock, init.budget) : null;
  }

  get isPinned(): boolean {
    return this.#init.pinned !== undefined;
  }

  /**
   * Whether passes must not have more steps than planned. If true, the loop waits for a late sync, even on an
   * accelerator.
   */
  get needsPlannedPasses(): boolean {
    return this.isSkewed || this.#init.streaming === 'pinned';
  }

  get stepMs(): number {
    return this.#stepMs.value ?? FIRST_STEP_MS;
  }

  /** How many copies of each update this peer uploads. */
  get copies(): number {
    const { source, split } = this.#components;
    return this.forwarder === null ? split.contributing() - 1 : Math.max(1, source.copies);
  }

  /** The bytes per second that this peer can upload, or undefined until that is known. */
  get capacity(): number | undefined {
    const measured = this.#window?.limit ?? 1000 * this.link.bandwidth * Math.max(1, this.copies);
    const capacity = Math.min(measured, this.#components.budget() ?? Number.POSITIVE_INFINITY);
    return Number.isFinite(capacity) ? capacity : undefined;
  }

  /** The capacity to announce in the status message. Peers choose their forwarder by it, so it must not be a guess. */
  get announcedCapacity(): number | undefined {
    const { capacity } = this;
    if (capacity === undefined || this.#window !== null) return capacity;
    return Math.min(capacity, 1000 * this.link.provenBandwidth * Math.max(1, this.copies)) || undefined;
  }

  /** The bytes per second at which this peer may publish. */
  get allowedBytesPerSecond(): number {
    return this.#allowedOn(this.#pathAt(this.link.bytesPerMs));
  }

  /** The value that `allowedBytesPerSecond` will have once any queue has drained. */
  get sustainedBytesPerSecond(): number {
    return this.#allowedOn(this.#pathAt(this.link.bandwidth));
  }

  /** The bottleneck of the latest plan. `compute` means that larger updates would not help. */
  get limit(): Limit {
    const limit = this.estimate?.limit ?? null;
    if (limit !== null && limit !== 'link') return limit;
    if (!this.isLinkBound) return 'compute';
    return this.allowedBytesPerSecond >= 0.99 * (this.forwarder?.bytesPerSecond ?? Number.POSITIVE_INFINITY)
      ? 'forwarder'
      : 'uplink';
  }

  /** Returns how many of a round's bytes the link takes now. Gossip has a congestion control of its own. */
  admitted(bytes: number, steps: number, burstBytes: number): number {
    const roundMs = Math.max(1, steps * this.stepMs + (this.#fixedMs.value ?? 0));
    return this.#window === null ? this.link.admitted(bytes, roundMs, burstBytes) : bytes;
  }

  useForwarder(offer: ForwarderOffer | null): void {
    const { copies } = this;
    this.forwarder = offer;
    if (this.copies > copies) this.link.multiplyCopies(this.copies / Math.max(1, copies));
  }

  /**
   * Records a round's timing.
   *
   * @param stepMs The time per step.
   * @param fixedMs The time for which training paused, excluding coding and waiting for other peers.
   */
  recordSteps(stepMs: number, fixedMs: number): void {
    // Cap the sample at four times the average. One long pause, such as an evaluation, says little about the next
    // round.
    this.#stepMs.add(Math.min(stepMs, 4 * (this.#stepMs.value || stepMs)));
    this.#fixedMs.add(fixedMs);
    if (this.estimate !== null) this.#loopWork.add(loopWorkOf(this.estimate.plan, this.#init.parameters));
  }

  /**
   * Records the time spent waiting for the other peers' updates, as a fraction of the round's training time. Pass null
   * if the plan had no wait.
   */
  recordWait(waitedShare: number | null): void {
    this.#waitingLimit.recordRound(waitedShare);
  }

  plan(swarmSamples: number): PlannedRound {
    const { pinned, partitions } = this.#init;
    if (pinned !== undefined) return { ...this.#pinnedPlan(pinned, swarmSamples), waits: false, passRounds: 1 };
    const { steps, ...plan } = this.#measuredPlan(swarmSamples);
    return { ...plan, localSteps: steps, partitions, density: densityAtRate(plan.rate * plan.passRounds) };
  }

  #pinnedPlan(pinned: PinnedPlan, swarmSamples: number): ExchangeSetting {
    if (!this.#init.measuresLink || this.copies === 0) return pinned(swarmSamples);
    const roundMs = Math.max(1, this.stepMs + (this.#fixedMs.value ?? 0));
    const setting = pinned(
      swarmSamples,
      this.#stepCapacity.next(this.link, roundMs, (FLOAT_BITS / 8) * this.#init.parameters),
    );
    const { localSteps: steps, partitions } = setting;
    this.#report({ steps, rate: FLOAT_BITS / partitions, waits: false, passRounds: 1 }, setting);
    return setting;
  }

  #allowedOn({ bytesPerMs }: MeasuredLink): number {
    return Math.min(LINK_SHARE * 1000 * bytesPerMs, this.budgetedBytesPerSecond);
  }

  /** The bytes of updates per second that the budget allows, on any link. */
  get budgetedBytesPerSecond(): number {
    return BUDGET_SHARE * ((this.#components.budget() ?? Number.POSITIVE_INFINITY) / Math.max(1, this.copies));
  }

  /**
   * Returns the link as a plan sees it. Its rate is the lowest of `bytesPerMs`, the forwarder's offered rate and the
   * gossip rate limit.
   */
  #pathAt(bytesPerMs: number): MeasuredLink {
    const { latencyMs, maxRoundBytes } = this.link;
    const forwarded = (this.forwarder?.bytesPerSecond ?? Number.POSITIVE_INFINITY) / 1000 / LINK_SHARE;
    const gossiped =
      (GOSSIP_SHARE * (this.#window?.limit ?? Number.POSITIVE_INFINITY)) / 1000 / LINK_SHARE / Math.max(1, this.copies);
    // Multiplying by `dilation` converts bytes per ms of wall-clock time to bytes per ms of compute time. A plan counts
    // only compute time.
    const dilation = this.#window?.dilation ?? 1;
    return { latencyMs, bytesPerMs: dilation * Math.min(bytesPerMs, forwarded, gossiped), maxRoundBytes };
  }

  #measuredPlan(swarmSamples: number): RoundPlan {
    const mayWait = this.#init.mayWait && this.#waitingLimit.allowsWaiting;
    const receivers = this.#components.split.contributing() - 1;
    // Without receivers, there is no link to measure and nothing limits the rate.
    const bytesPerMs = this.#window === null ? this.link.pacedBytesPerMs : this.link.bytesPerMs;
    const link = receivers === 0 ? NO_LINK : this.#pathAt(bytesPerMs);
    const { copies, isSkewed } = this;
    const times = {
      stepMs: this.stepMs,
      fixedMs: this.#fixedMs.value ?? 0,
      loopWork: this.#loopWork.value ?? undefined,
      streamCosts: this.streamCosts.value,
    };
    const whole = this.#components.budget() ?? Number.POSITIVE_INFINITY;
    const reserved = (1000 * this.reservedBytesPerStep) / Math.max(this.stepMs, Number.EPSILON) / BUDGET_SHARE;
    const budget = receivers === 0 ? null : unreserved(whole, reserved);
    const conditions = {
      ...this.#init,
      ...times,
      receivers,
      copies,
      isSkewed,
      link,
      budget,
      mayWait: mayWait && receivers > 0,
    };
    const takenSteps = swarmSamples / this.#init.batchSize / (receivers + 1);
    const measuredBytesPerMs = this.#pathAt(
      this.link.isMeasured ? this.link.bandwidth : Number.POSITIVE_INFINITY,
    ).bytesPerMs;
    const streamed = {
      ...conditions,
      takenSteps,
      measuredBytesPerMs,
      probingRoundMs: this.#window?.maxRoundMs(receivers + 1),
      trainsTables: this.trainsTables,
    };
    this.ceiling.update(streamed);
    const maxBytesPerStep = unreserved(this.ceiling.bytesPerStep, this.reservedBytesPerStep / Math.max(1, receivers));
    const plan = this.#plans.plan({ ...streamed, maxBytesPerStep }, this.estimate?.plan ?? null);
    if (plan !== this.estimate?.plan) this.#assess(plan, conditions);
    const partitions = plan.passRounds > 1 ? plan.passRounds : this.#init.partitions;
    if (receivers > 0) this.#report(plan, { partitions, density: densityAtRate(plan.rate * plan.passRounds) });
    if (this.estimate !== null) {
      const bytes = (copies * (this.#bytesOf(plan) + ROUND_OVERHEAD_BYTES)) / GOSSIP_SHARE;
      const computeMs = Math.max(1, plan.steps * this.stepMs);
      this.#window?.update({
        peers: receivers + 1,
        queuedMs: this.link.queuedMs,
        bytes,
        computeMs,
        arrivedBytes: this.#components.inbox.acceptedBytes,
      });
    }
    return plan;
  }

  #assess(plan: RoundPlan, conditions: PlanningConditions): void {
    this.estimate = conditions.receivers > 0 && this.#stepMs.value !== null ? this.#estimateOf(conditions, plan) : null;
    // Check the budget as if the shards were IID. IID shards can look non-IID for a few passes, which would cause a
    // false warning that the budget is too low.
    const budgeted = { ...conditions, isSkewed: false, link: NO_LINK, budget: this.#components.budget() };
    this.isBudgetTooLow = this.estimate !== null && estimateOf(budgeted, plan).isTooSlow;
    this.isLinkBound = this.estimate !== null && isLinkBound(plan, conditions);
  }

  /**
   * Estimates the speed-up from `link.bandwidth` rather than `link.bytesPerMs`. A queue or a paused receiver lowers
   * `link.bytesPerMs`, but only briefly.
   */
  #estimateOf(conditions: PlanningConditions, plan: RoundPlan): ExchangeEstimate {
    const at = (bytesPerMs: number) => estimateOf({ ...conditions, link: this.#pathAt(bytesPerMs) }, plan);
    const estimate = at(this.link.bandwidth);
    if (this.link.isMeasured) return estimate;
    const { isTooSlow, limit, byClock } = at(Number.POSITIVE_INFINITY);
    return { ...estimate, isTooSlow, limit, byClock };
  }

  #bytesOf({ rate }: RoundPlan): number {
    return (rate * this.#init.parameters) / 8;
  }

  #report(plan: RoundPlan, { partitions, density }: Pick<ExchangeSetting, 'partitions' | 'density'>): void {
    const { clock, delays, reporter } = this.#components;
    const last = this.#reported;
    const atMs = clock.nowMs();
    const isSame = plan.steps === last?.steps && Math.abs(Math.log(plan.rate / last.rate)) < Math.log(NOTICED_FACTOR);
    if (this.link.bytesPerMs === Number.POSITIVE_INFINITY || isSame || atMs - (last?.atMs ?? 0) < EVENT_MS) return;
    this.#reported = { ...plan, atMs };
    reporter.emit({
      type: 'tuned',
      localSteps: plan.steps,
      partitions,
      density,
      bitsPerParameter: plan.rate,
      waits: plan.waits,
      reason: 'egress',
      allowedBytesPerSecond: this.capacity!,
      sentBytesPerSecond: (1000 * this.copies * this.#bytesOf(plan)) / Math.max(1, plan.steps * this.stepMs),
      ageSeconds: delays.delayMs / 1000,
      residueShare: this.residualShare,
    });
  }
}

/** Returns what is left of a limit for updates. They always get at least half of it. */
function unreserved(limit: number, reserved: number): number {
  return Math.max(limit / 2, limit - reserved);
}

const NO_LINK = { latencyMs: 0, bytesPerMs: Number.POSITIVE_INFINITY, maxRoundBytes: Number.POSITIVE_INFINITY };
