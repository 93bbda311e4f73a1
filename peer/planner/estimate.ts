import { densityAtRate } from '../../src/codecs/rate-encoder.ts';
import { formatPercent, formatQuantity } from '../../src/support/format.ts';
import { lerp } from '../../src/support/lerp.ts';
import type { PlanningConditions, RoundPlan } from './round-plan.ts';
import { MEASURED_PEERS, type StreamConditions, sendersFactorOf, sensitivityOf } from './time-to-result.ts';

/** The lowest, mean and highest speed-up over the benchmark workloads, by the clock. */
export interface SpeedUpRange {
  readonly lowest: number;
  readonly mean: number;
  readonly highest: number;
}

/**
 * Speed-ups of four peers with IID shards, by the link's bits per parameter and step. From "On a slow link, by the clock"
 * in docs/reference/benchmarks.md.
 */
const MEASURED: readonly (SpeedUpRange & { readonly bits: number })[] = [
  { bits: 0.015, lowest: 0.2, mean: 0.75, highest: 1.7 },
  { bits: 0.05, lowest: 0.9, mean: 2, highest: 3 },
  { bits: 0.35, lowest: 1.5, mean: 2.8, highest: 3.9 },
];
/**
 * Ratios of speed-ups, from `npm run benchmarks -- many-peers`. `ofLength` compares a long run of four peers with a short
 * one (`MEASURED`). `short` and `long` compare sixteen peers with four, in runs of the same length.
 */
const RATIOS = [
  { bits: 0.05, ofLength: 1.5, short: 1, long: 1 },
  { bits: 0.35, ofLength: 1.2, short: 1.6, long: 2.2 },
];
/** The steps per peer in the runs of `RATIOS`. A run of unknown length counts as long. */
const RUN_STEPS = { short: 600, long: 2400 };
/** Larger swarms get the same estimated speed-up as a swarm of this size. */
export const MANY_PEERS = 16;
/** Below this many bits per parameter and step, some workloads are barely faster than one machine, or slower. */
const LEAST_BITS = 0.025;
/**
 * Replaces `LEAST_BITS` for non-IID shards. This value is for four peers. It grows in proportion to the number of
 * receivers, because control variates are sent to each receiver.
 */
const LEAST_SKEWED_BITS = 0.15;
/** A bottleneck is reported if it lengthens the run by at least this factor. */
const NOTICEABLE_SLOWDOWN = 1.25;

/** The bottlenecks that can slow down a user's training loop, each with advice for the user. */
export const LOOP_LIMITS = {
  link: 'raise the budget if there is one, accumulate gradients over more batches, or train fewer parameters',
  sidecar: 'give the job more processor cores, accumulate gradients over more batches, or train fewer parameters',
  device: 'its copies to and from the host hold up the steps, so accumulate gradients, or train fewer parameters',
  'short run': 'joining and finishing take a large part of it, so train for longer',
};

export type EstimateConditions = PlanningConditions & Pick<StreamConditions, 'maxSteps'>;

/** The traffic that a link allows, and the speed-up that the benchmarks predict for it. */
export interface ExchangeEstimate {
  /** The bits that a peer may upload per parameter and step, summed over its receivers. */
  readonly bits: number;
  readonly plan: RoundPlan;
  /** Null if the link allows fewer bits than any benchmark used. */
  readonly speedUp: SpeedUpRange | null;
  /** Whether the link is so slow that the swarm may be slower than one machine with all the data. */
  readonly isTooSlow: boolean;
  /** The expected wall-clock speed-up. Null if the model is never streamed. */
  readonly byClock: number | null;
  /** The main bottleneck. Null if no bottleneck is noticeable, or if the model is never streamed. */
  readonly limit: keyof typeof LOOP_LIMITS | null;
}

export function estimateOf(conditions: EstimateConditions, plan: RoundPlan): ExchangeEstimate {
  const { parameters, receivers, copies = receivers, link, budget, stepMs } = conditions;
  const bytesPerMs = Math.min(copies * link.bytesPerMs, (budget ?? Number.POSITIVE_INFINITY) / 1000);
  const bits = (8 * bytesPerMs * stepMs) / parameters;
  // Compare with the four-peer benchmarks by the total bits that a peer receives: the bits per copy times the number of
  // senders. Count at least three senders, as in those benchmarks.
  const senders = Math.max(MEASURED_PEERS - 1, receivers);
  const comparable = (bits * senders) / copies;
  // Encoding and decoding took no time in those benchmarks.
  const { sidecar = 1, device = 1 } = plan.slowdowns ?? {};
  const speedUp = speedUpAt(comparable, conditions, sidecar * device);
  const isTooSlow = comparable < (conditions.isSkewed ? LEAST_SKEWED_BITS * sendersFactorOf(conditions) : LEAST_BITS);
  return { bits, plan, speedUp, isTooSlow, ...outlookOf(plan, comparable, conditions) };
}

function outlookOf(
  { slowdowns }: RoundPlan,
  bits: number,
  conditions: EstimateConditions,
): Pick<ExchangeEstimate, 'byClock' | 'limit'> {
  if (slowdowns === undefined) return { byClock: null, limit: null };
  const best = speedUpAt(Number.POSITIVE_INFINITY, conditions)!.mean;
  // A link that is too slow by itself has a warning of its own.
  const factors = { ...slowdowns, link: best / Math.max(1, speedUpAt(bits, conditions)?.mean ?? 1) };
  const limits = (Object.keys(factors) as (keyof typeof factors)[]).sort((a, b) => factors[b] - factors[a]);
  const byClock = best / limits.reduce((product, limit) => product * factors[limit], 1);
  return { byClock, limit: byClock < 1 || factors[limits[0]!] >= NOTICEABLE_SLOWDOWN ? limits[0]! : null };
}

export const TOO_SLOW_MESSAGE =
  'the link or the budget allows so few bits per parameter that the swarm may be slower than one machine with all the ' +
  'data; accumulate gradients over more batches, train fewer parameters, or use fewer peers';

export const SIDECAR_TOO_SLOW_MESSAGE = `syncs cannot keep up with the steps, so this peer sends less than its link allows; ${LOOP_LIMITS.sidecar}`;

/** Whether the cost of the sidecar's work lengthens the run by more than 50%. */
export function isSidecarTooSlow({ plan }: ExchangeEstimate): boolean {
  return (plan.slowdowns?.sidecar ?? 1) > 1.5;
}

export function describeEstimate({
  bits,
  plan,
  speedUp,
}: ExchangeEstimate): Record<'bits' | 'plan' | 'speedUp', string> {
  const density = densityAtRate(plan.rate * plan.passRounds);
  const part = plan.passRounds === 1 ? 'the model' : `one of ${plan.passRounds} partitions`;
  const entries = density === 1 ? part : `the top ${formatPercent(density)} of ${part}`;
  return {
    bits: `${Number(bits.toPrecision(2))} bits per parameter and step`,
    plan: `${entries} after ${plan.steps === 1 ? 'each step' : `every ${formatQuantity(plan.steps, 'step')}`}`,
    speedUp:
      speedUp === null
        ? 'below the measured range, and possibly less than 1'
        : `${speedUp.lowest.toFixed(1)} to ${speedUp.highest.toFixed(1)}`,
  };
}

/**
 * Returns the speed-up that the benchmarks predict at `bits`, or null if `bits` is below the measured range. The
 * speed-up follows one power law in the number of peers up to four peers, and another from four to sixteen. Below four
 * peers, it is capped at the number of peers. It also grows with the length of the run, but for that reason never beyond four with four peers.
 */
function speedUpAt(bits: number, { receivers, maxSteps }: EstimateConditions, slowdown = 1): SpeedUpRange | null {
  if (!(bits >= MEASURED[0]!.bits)) return null;
  const peers = receivers + 1;
  const { short, long } = RUN_STEPS;
  const length = Math.log(Math.min(long, Math.max(short, maxSteps ?? long)) / short) / Math.log(long / short);
  const ofMany = lerp(interpolate(RATIOS, 'short', bits), interpolate(RATIOS, 'long', bits), length);
  // No long run was measured below the range of `RATIOS`, so the gain fades there.
  const ofLength = lerp(
    1,
    interpolate([{ bits: MEASURED[0]!.bits, ofLength: 1 }, ...RATIOS], 'ofLength', bits),
    length,
  );
  const growth = Math.log(Math.min(peers, MANY_PEERS) / MEASURED_PEERS) / Math.log(MANY_PEERS / MEASURED_PEERS);
  const at = (end: keyof SpeedUpRange) => {
    const ofShort = interpolate(MEASURED, end, bits);
    // The lowest figure may be Muon's, which hardly gains from a longer run.
    const ofFour = end === 'lowest' ? ofShort : Math.max(ofShort, Math.min(MEASURED_PEERS, ofShort * ofLength));
    return peers < MEASURED_PEERS ? Math.min(peers, ofFour ** sensitivityOf({ receivers })) : ofFour * ofMany ** growth;
  };
  return { lowest: at('lowest') / slowdown, mean: at('mean') / slowdown, highest: at('highest') / slowdown };
}

/** Interpolates linearly in `log(bits)`. Outside the range of the points, returns the nearest point's value. */
function interpolate<Key extends string>(
  points: readonly Record<Key | 'bits', number>[],
  key: Key,
  bits: number,
): number {
  const index = points.findLastIndex((point) => point.bits <= bits);
  const [below, above] = [points[index], points[index + 1]];
  if (below === undefined || above === undefined) return (below ?? above)![key];
  return lerp(below[key], above[key], Math.log(bits / below.bits) / Math.log(above.bits / below.bits));
}
