import { densityAtRate } from '../../src/codecs/rate-encoder.ts';
import { formatPercent, formatQuantity } from '../../src/support/format.ts';
import { LINK_SHARE, type PlanningConditions, type RoundPlan } from './round-plan.ts';

/** How many times fewer steps a swarm needs than one machine with all the data, on the worst and the best workload. */
export interface SpeedUpRange {
  readonly lowest: number;
  readonly highest: number;
}

/** The speed-ups of four peers by the bits that they sent per parameter and step, on the workloads of docs/benchmarks.md with mixed shards. */
const MEASURED: readonly (SpeedUpRange & { readonly bits: number })[] = [
  { bits: 0.014, lowest: 0.5, highest: 2.2 },
  { bits: 0.045, lowest: 1.2, highest: 3.4 },
  { bits: 0.3, lowest: 2.1, highest: 4.3 },
];
const MEASURED_PEERS = 4;
/** With fewer bits than this, some of the measured workloads are slower than on one machine, or barely faster. */
const LEAST_BITS = 0.025;
/** The same for non-IID shards. */
const LEAST_SKEWED_BITS = 0.15;

/** What a link allows, and what the measured curve suggests for it. */
export interface ExchangeEstimate {
  /** The bits that a peer may upload per parameter and step, summed over its receivers. */
  readonly bits: number;
  readonly plan: RoundPlan;
  /** Null below the measured range. */
  readonly speedUp: SpeedUpRange | null;
  /** Whether the link is so slow that the swarm may be slower than one machine with all the data. */
  readonly isTooSlow: boolean;
}

export function estimateOf(conditions: PlanningConditions, plan: RoundPlan): ExchangeEstimate {
  const { parameters, receivers, copies = receivers, link, budget, stepMs } = conditions;
  const bytesPerMs = Math.min(copies * link.bytesPerMs, (budget ?? Number.POSITIVE_INFINITY) / 1000);
  const bits = (8 * bytesPerMs * stepMs) / parameters;
  // What counts is the size of each copy of an update.
  const comparable = (bits * (MEASURED_PEERS - 1)) / copies;
  // A busy sidecar may send less than the link allows.
  const planned = ((MEASURED_PEERS - 1) * plan.rate) / plan.steps / LINK_SHARE;
  const speedUp = speedUpAt(plan.isRateReduced ? Math.min(comparable, planned) : comparable, receivers + 1);
  return { bits, plan, speedUp, isTooSlow: comparable < (conditions.isSkewed ? LEAST_SKEWED_BITS : LEAST_BITS) };
}

export const TOO_SLOW_MESSAGE =
  'the link or the budget allows so few bits per parameter that the swarm may be slower than one machine with all the ' +
  'data; accumulate gradients over more batches, train fewer parameters, or use fewer peers';

export const SIDECAR_TOO_SLOW_MESSAGE =
  'syncs cannot keep up with the steps, so this peer sends less than its link allows; give the job more processor cores, ' +
  'accumulate gradients over more batches, or train fewer parameters';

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

/** Interpolates in the logarithm of the bits. For fewer peers than measured, it assumes a power law up to linear scaling; more add nothing. */
function speedUpAt(bits: number, peers: number): SpeedUpRange | null {
  const index = MEASURED.findLastIndex((point) => point.bits <= bits);
  const below = MEASURED[index];
  if (below === undefined) return null;
  const above = MEASURED[index + 1] ?? below;
  const position = above === below ? 0 : Math.log(bits / below.bits) / Math.log(above.bits / below.bits);
  const exponent = Math.min(1, Math.log(peers) / Math.log(MEASURED_PEERS));
  const at = (end: keyof SpeedUpRange) =>
    Math.min(
      peers < MEASURED_PEERS ? peers : Number.POSITIVE_INFINITY,
      (below[end] + position * (above[end] - below[end])) ** exponent,
    );
  return { lowest: at('lowest'), highest: at('highest') };
}
