import { MAX_RATE, MAX_SPARSE_RATE, MIN_DENSE_RATE } from '../../src/codecs/rate-encoder.ts';
import { MAX_DIRECT_PEERS } from '../../src/swarm-config.ts';
import type { Link } from './link-estimate.ts';

/** Updates may use this fraction of the link. The rest lets queues drain, and leaves room for other traffic. */
export const LINK_SHARE = 0.75;
/** The fraction of a budget that goes to updates. The rest covers framing, acknowledgments and status messages. */
export const BUDGET_SHARE = 0.9;
/** A peer waits for the others after each round only if delivering the round takes at most this fraction of its time. */
export const WAITING_SHARE = 0.09;
/** A round that waits must be dense. Link estimates are noisy, so it may need this many times the estimated time. */
const WAITING_TOLERANCE = 1.3;
/** Rounds of fewer steps than this learn best. Beyond it, a lower rate costs less accuracy than a longer round. */
export const FEW_STEPS = 4;
/** The most local steps in a round. Peers drift too far apart in a longer one. */
export const MAX_STEPS = 64;
/**
 * Rounds are not lengthened beyond this. An outage looks like a very slow link, and a learner neither serves nor adopts a
 * snapshot until its round ends.
 */
export const MAX_ROUND_MS = 8_000;
/** Rounds are lengthened to keep this many bits per parameter: up to `FEW_STEPS` for the first, and beyond for the second. */
const GOOD_RATE = 0.05;
const LEAST_RATE = 0.02;
/** What a round costs per receiver besides its payload: the frame's header, a receipt and an acknowledgment. */
export const ROUND_OVERHEAD_BYTES = 96;
/** Smaller rounds would be mostly headers. */
const LEAST_BYTES = 200;
/** The fraction of the time that the work between steps may take, with up to `FEW_STEPS` and with more. */
const SMALL_OVERHEAD = 0.04;
const LARGE_OVERHEAD = 0.25;
/** Updates may be in flight for this many rounds. */
const MAX_ROUNDS_IN_FLIGHT = 2;
/** However slow the coding is, a round keeps this many bits per parameter, which is about 1% of the entries. */
const LEAST_CODED_RATE = 0.08;

/** What a stream costs a sidecar. */
export interface StreamCosts {
  /** The time to move the whole model in and out, one partition at a time. */
  readonly copyMs: number;
  /** The time to encode and publish it, for a `relativeCodingCost` of 1. */
  readonly encodingMs: number;
  /** The fraction of those times in which the sidecar has had a core. Defaults to 1. */
  readonly cpuShare?: number;
}

/** The measurements and limits from which a round is planned. */
export interface PlanningConditions {
  readonly parameters: number;
  /** The number of peers that get each update. */
  readonly receivers: number;
  /** How often this peer uploads each update. Defaults to `receivers`, and is lower with a forwarder. */
  readonly copies?: number;
  readonly link: Link;
  /** The limit on the average upload rate in bytes per second, or null for none. */
  readonly budget: number | null;
  /** The memory limit of the update log, which must hold a round of every peer. */
  readonly logBytes: number;
  readonly stepMs: number;
  /** The time per round for which training stops, whatever the rate. */
  readonly fixedMs: number;
  /** The time to encode a dense round and to decode one from each other peer. See `relativeCodingCost`. */
  readonly denseCodingMs: number;
  /** Defaults to no costs. */
  readonly streamCosts?: StreamCosts;
  /** Whether the steps run on an accelerator, and so leave the processor to the coding. */
  readonly isAccelerated?: boolean;
  readonly mayWait: boolean;
  /** Whether the shards are non-IID. */
  readonly isSkewed?: boolean;
  /** The highest rate of the codec. Defaults to `MAX_RATE`. */
  readonly maxRate?: number;
}

export interface RoundPlan {
  /** The number of local steps. It is a power of two, so that peers with similar conditions end their rounds together. */
  readonly steps: number;
  /** The size of the update in bits per parameter of the whole model. */
  readonly rate: number;
  /** Whether the peer waits for the others' updates of this round before it trains on. */
  readonly waits: boolean;
  /** The number of rounds in a pass over the model. If it is above 1, each round streams one partition. */
  readonly passRounds: number;
  /** The steps after which a streaming loop adds the updates that have arrived, even in the middle of a round. */
  readonly collectSteps?: number | undefined;
  /** Whether the cost of coding has lowered the rate of a stream. */
  readonly isRateReduced?: boolean | undefined;
  /** The factors by which each of these lengthens a streamed run. */
  readonly slowdowns?: Readonly<Record<'sidecar' | 'device' | 'short run', number>> | undefined;
}

/** For a learner, chooses the fewest local steps and the largest updates that the link, the budget and the processor allow. */
export function planRound(conditions: PlanningConditions): RoundPlan {
  const { parameters, link, stepMs, mayWait } = conditions;
  let steps = 1;
  while (steps < MAX_STEPS && 2 * steps * stepMs <= MAX_ROUND_MS && !isLongEnough(steps, conditions)) steps *= 2;
  const overlapped = linkRate(steps, conditions);
  const delivered = rateOf(link.bytesPerMs * (WAITING_SHARE * steps * stepMs - link.latencyMs), parameters);
  const waiting = Math.min(overlapped, delivered);
  // Single steps are extrapolated, which hides their delay at no cost in time.
  const waits = mayWait && steps > 1 && overlapped >= MIN_DENSE_RATE && WAITING_TOLERANCE * waiting >= MIN_DENSE_RATE;
  const measured = Math.min(
    waits ? Math.max(waiting, MIN_DENSE_RATE) : overlapped,
    rateOf(link.maxRoundBytes, parameters),
  );
  const useful = Math.min(budgetRate(steps, conditions), Math.max(LEAST_CODED_RATE, leastRate(steps, conditions)));
  const rate = Math.max(affordableRate(measured, steps, conditions), isCutShort(steps, conditions) ? useful : 0);
  return { steps, rate, waits, passRounds: 1 };
}

/** Returns the cost of encoding and decoding at a rate, relative to a dense update. Top-k is slow at high densities. */
export function streamCodingCost(rate: number): number {
  return rate >= MIN_DENSE_RATE ? 1 : 0.2 + 2.5 * rate;
}

/** The same for a learner, whose sparse code ends at `MAX_SPARSE_RATE`. */
export function relativeCodingCost(rate: number): number {
  return streamCodingCost(rate >= MIN_DENSE_RATE ? rate : Math.min(rate, MAX_SPARSE_RATE));
}

function isLongEnough(steps: number, conditions: PlanningConditions): boolean {
  const { link, stepMs, fixedMs, denseCodingMs } = conditions;
  if (isCutShort(steps, conditions)) return true;
  const rate = linkRate(steps, conditions);
  const roundMs = steps * stepMs;
  const isShort = steps < FEW_STEPS;
  if (rate < leastRate(steps, conditions)) return false;
  // A large swarm has few steps per peer, and learns too little from them in long rounds.
  if (conditions.receivers >= MAX_DIRECT_PEERS && !isShort) return true;
  if (link.latencyMs > MAX_ROUNDS_IN_FLIGHT * roundMs && steps < 2 * FEW_STEPS) return false;
  // Short rounds must afford the whole rate. Longer ones lower the rate first.
  const codingMs = denseCodingMs * Math.min(1, relativeCodingCost(isShort ? rate : LEAST_CODED_RATE));
  const overheadMs = (isShort ? SMALL_OVERHEAD : LARGE_OVERHEAD) * roundMs;
  return fixedMs + codingMs <= (isShort ? overheadMs : 2 * overheadMs);
}

/**
 * With non-IID shards, a peer forgets the data of the others in a long round. That costs more than any overhead or any
 * pause for the link, so only a budget lengthens rounds beyond `FEW_STEPS`.
 */
function isCutShort(steps: number, conditions: PlanningConditions): boolean {
  const { isSkewed = false } = conditions;
  return isSkewed && steps >= FEW_STEPS && budgetRate(steps, conditions) >= leastRate(steps, conditions);
}

/** Like `linkRate`, for a link without a limit of its own. */
function budgetRate(steps: number, conditions: PlanningConditions): number {
  return linkRate(steps, { ...conditions, link: { ...conditions.link, bytesPerMs: Number.POSITIVE_INFINITY } });
}

/** Returns the lowest rate that makes a round of this many steps worthwhile. */
function leastRate(steps: number, { parameters, maxRate = MAX_RATE }: PlanningConditions): number {
  return Math.max(steps < FEW_STEPS ? GOOD_RATE : LEAST_RATE, Math.min(maxRate, rateOf(LEAST_BYTES, parameters)));
}

/** Returns the rate that the link, the budget and the log allow for a round of this many steps. */
export function linkRate(steps: number, conditions: PlanningConditions): number {
  const { parameters, receivers, copies = receivers, link, budget, logBytes, stepMs, fixedMs } = conditions;
  const budgetPerMs = budget === null ? Number.POSITIVE_INFINITY : (BUDGET_SHARE * budget) / 1000 / Math.max(1, copies);
  const allowed = Math.min(LINK_SHARE * link.bytesPerMs, budgetPerMs) * Math.max(1, steps * stepMs + fixedMs);
  const bytes = Math.max(1, allowed - ROUND_OVERHEAD_BYTES);
  return Math.min(conditions.maxRate ?? MAX_RATE, rateOf(Math.min(bytes, logBytes / (receivers + 2)), parameters));
}

/** Returns whether a plan's updates are sparse, and would be larger if the link and the budget allowed it. */
export function isLinkBound({ steps, rate, passRounds }: RoundPlan, conditions: PlanningConditions): boolean {
  return rate * passRounds < MIN_DENSE_RATE && rate >= Math.min(MAX_SPARSE_RATE, 0.9 * linkRate(steps, conditions));
}

/** Lowers a rate until its coding fits in the round. */
function affordableRate(wanted: number, steps: number, conditions: PlanningConditions): number {
  const limitMs = codingLimitMs(steps, conditions);
  let rate = wanted;
  while (rate > LEAST_CODED_RATE && conditions.denseCodingMs * relativeCodingCost(rate) > limitMs) rate *= 0.9;
  return rate >= MIN_DENSE_RATE ? rate : Math.min(rate, MAX_SPARSE_RATE);
}

function codingLimitMs(steps: number, { stepMs }: PlanningConditions): number {
  return (steps < FEW_STEPS ? SMALL_OVERHEAD : LARGE_OVERHEAD) * steps * stepMs;
}

function rateOf(bytes: number, parameters: number): number {
  return (8 * bytes) / parameters;
}
