import { densityAtRate } from '../../src/codecs/rate-encoder.ts';
import { formatPercent, formatQuantity } from '../../src/support/format.ts';
import type { PlanningConditions, RoundPlan } from './round-plan.ts';

/** The gain of four tuned peers by their bits per parameter and step. These are the points of docs/gain-by-bits.svg. */
const MEASURED_GAINS = [
  { bits: 0.015, gain: 0.61 },
  { bits: 0.048, gain: 0.94 },
  { bits: 0.5, gain: 0.88 },
];
const MEASURED_RECEIVERS = 3;
/** The curve's lowest segment, extended, has no gain left near this many bits. */
const LEAST_BITS = 0.002;

/** What a link allows, and what the measured curve suggests for it. */
export interface ExchangeEstimate {
  /** The bits that a peer may upload per parameter and step, summed over its receivers. */
  readonly bits: number;
  readonly plan: RoundPlan;
  /** 0 is one peer alone, and 1 is DDP. Null below the measured range. */
  readonly gain: number | null;
  /** Whether the link is so slow that the swarm may do no better than one peer alone. */
  readonly isTooSlow: boolean;
}

export function estimateOf(conditions: PlanningConditions, plan: RoundPlan): ExchangeEstimate {
  const { parameters, receivers, copies = receivers, link, budget, stepMs } = conditions;
  const bytesPerMs = Math.min(copies * link.bytesPerMs, (budget ?? Number.POSITIVE_INFINITY) / 1000);
  const bits = (8 * bytesPerMs * stepMs) / parameters;
  // What counts is the size of each copy of an update.
  const comparable = (bits * MEASURED_RECEIVERS) / copies;
  return { bits, plan, gain: gainAt(comparable), isTooSlow: comparable < LEAST_BITS };
}

export const TOO_SLOW_MESSAGE =
  'the link is so slow for this model that the swarm may do no better than one peer alone; accumulate gradients over ' +
  'more batches, train fewer parameters, or use fewer peers';

export function describeEstimate({ bits, plan, gain }: ExchangeEstimate): Record<'bits' | 'plan' | 'gain', string> {
  const density = densityAtRate(plan.rate * plan.passRounds);
  const part = plan.passRounds === 1 ? 'the model' : `one of ${plan.passRounds} partitions`;
  const entries = density === 1 ? part : `the top ${formatPercent(density)} of ${part}`;
  const lowest = Math.round(100 * MEASURED_GAINS[0]!.gain);
  return {
    bits: `${Number(bits.toPrecision(2))} bits per parameter and step`,
    plan: `${entries} after ${plan.steps === 1 ? 'each step' : `every ${formatQuantity(plan.steps, 'step')}`}`,
    gain: gain === null ? `less than ${lowest}%, below the measured range` : `about ${5 * Math.round(20 * gain)}%`,
  };
}

/** Interpolates on a logarithmic scale. */
function gainAt(bits: number): number | null {
  const index = MEASURED_GAINS.findLastIndex((point) => point.bits <= bits);
  const [below, above] = [MEASURED_GAINS[index], MEASURED_GAINS[index + 1]];
  if (below === undefined || above === undefined) return below?.gain ?? null;
  return below.gain + ((above.gain - below.gain) * Math.log(bits / below.bits)) / Math.log(above.bits / below.bits);
}
