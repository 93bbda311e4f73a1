import { MAX_RATE, MAX_SPARSE_RATE, MIN_DENSE_RATE } from '../../src/codecs/rate-encoder.ts';
import type { MeasuredLink } from './link-estimate.ts';

/** Updates may use this fraction of the link. The rest lets queues drain. */
export const LINK_SHARE = 0.95;
/** The fraction of a budget that goes to updates. The rest covers framing, acknowledgments and status messages. */
export const BUDGET_SHARE = 0.9;
/**
 * A peer waits for the other peers' updates only if their delivery takes at most this fraction of the round's compute
 * time.
 */
export const WAITING_SHARE = 0.09;
/**
 * The most steps per round with which the model still learns best. Beyond this length, it is better to send fewer bits
 * than to lengthen the round.
 */
export const FEW_STEPS = 4;
/** The maximum number of local steps in a round. In a longer round, the replicas drift too far apart. */
export const MAX_STEPS = 64;
/** Rounds are not lengthened beyond this duration, because an outage looks like a very slow link. */
export const MAX_ROUND_MS = 8_000;
/** The overhead in bytes per round and receiver: the frame header, a receipt and an acknowledgment. */
export const ROUND_OVERHEAD_BYTES = 96;

/** The time that one thread of the sidecar takes to stream the whole model. */
export interface StreamCosts {
  /** The time to copy the whole model from the loop and back, one partition at a time. */
  readonly copyMs: number;
  /** The time to encode and publish the whole model as a dense update (a `streamCodingCost` of 1). */
  readonly encodingMs: number;
  /** CPU time divided by wall time, for copying and encoding. Defaults to 1. */
  readonly cpuShare?: number;
  /** The number of pool threads that share the work. Defaults to 0. */
  readonly threads?: number;
}

/** The measurements and limits from which a round is planned. */
export interface PlanningConditions {
  readonly parameters: number;
  /** The number of peers that get each update. */
  readonly receivers: number;
  /** How many copies of each update this peer uploads. Defaults to `receivers`, and is lower with a forwarder. */
  readonly copies?: number;
  readonly link: MeasuredLink;
  /** The limit on the average upload rate in bytes per second, or null for none. */
  readonly budget: number | null;
  /** The memory limit of the update log, which must hold one round's updates from every peer. */
  readonly logBytes: number;
  readonly stepMs: number;
  /** The time per round for which training pauses, regardless of the update's size. */
  readonly fixedMs: number;
  /** Defaults to no costs. */
  readonly streamCosts?: StreamCosts;
  /** Whether the steps run on an accelerator, which leaves the CPU free for encoding and decoding. */
  readonly isAccelerated?: boolean;
  readonly mayWait: boolean;
  /** Whether the shards are non-IID. */
  readonly isSkewed?: boolean;
  /** The codec's highest rate, in bits per parameter. Defaults to `MAX_RATE`. */
  readonly maxRate?: number;
  /** The most bytes per step that a receiver gets, including the overhead of rounds. Defaults to no limit. */
  readonly maxBytesPerStep?: number;
}

export interface RoundPlan {
  /** The number of local steps. It is a power of two, so that peers with similar plans end their rounds together. */
  readonly steps: number;
  /** The size of the update in bits per parameter of the whole model. */
  readonly rate: number;
  /** Whether the peer waits for the other peers' updates of this round before it continues training. */
  readonly waits: boolean;
  /** The number of rounds in a pass over the model. If it is above 1, each round streams one partition. */
  readonly passRounds: number;
  /** The interval, in steps, at which a streaming loop applies received updates, even in the middle of a round. */
  readonly collectSteps?: number | undefined;
  /** The factor by which each bottleneck lengthens a streamed run. */
  readonly slowdowns?: Readonly<Record<'sidecar' | 'device' | 'short run', number>> | undefined;
}

/**
 * Returns the coding time at `rate` bits per entry, relative to the coding time of a dense update. The result can
 * exceed 1, because top-k selection is slow when it keeps many entries.
 */
export function streamCodingCost(rate: number): number {
  return rate >= MIN_DENSE_RATE ? 1 : 0.2 + 2.5 * rate;
}

/**
 * Returns the bits per parameter that the link, the budget, `maxBytesPerStep` and the update log allow for a round of
 * `steps`.
 */
export function linkRate(steps: number, conditions: PlanningConditions): number {
  const { parameters, receivers, copies = receivers, link, budget, logBytes, stepMs, fixedMs } = conditions;
  const budgetPerMs = budget === null ? Number.POSITIVE_INFINITY : (BUDGET_SHARE * budget) / 1000 / Math.max(1, copies);
  const carried = Math.min(LINK_SHARE * link.bytesPerMs, budgetPerMs) * Math.max(1, steps * stepMs + fixedMs);
  const allowed = Math.min(carried, steps * (conditions.maxBytesPerStep ?? Number.POSITIVE_INFINITY));
  const bytes = Math.max(1, allowed - ROUND_OVERHEAD_BYTES);
  return Math.min(conditions.maxRate ?? MAX_RATE, rateOf(Math.min(bytes, logBytes / (receivers + 2)), parameters));
}

/** Returns whether a plan's updates are sparse, and would be larger if the link and the budget allowed it. */
export function isLinkBound({ steps, rate, passRounds }: RoundPlan, conditions: PlanningConditions): boolean {
  return rate * passRounds < MIN_DENSE_RATE && rate >= Math.min(MAX_SPARSE_RATE, 0.9 * linkRate(steps, conditions));
}

function rateOf(bytes: number, parameters: number): number {
  return (8 * bytes) / parameters;
}
