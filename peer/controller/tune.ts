import { sparseSignBits } from '../../src/entropy-coding/entropy.ts';
import type { ExchangeSetting } from '../replica/publishing/publisher.ts';

/**
 * The preferred density range. Lower densities save little, and higher ones do not improve training. See
 * docs/algorithm.md.
 */
export const LOW_DENSITY = 0.01;
export const HIGH_DENSITY = 0.04;
/** The maximum density if no budget is configured. */
export const MAX_DENSITY = 2 * HIGH_DENSITY;
/** The minimum density at the lowest-traffic setting. Below 0.1%, most of the benefit of exchanging updates is lost. */
export const MIN_DENSITY = 0.001;
/**
 * If updates are older than this many local steps when they are applied, the density may fall to `LOW_DENSITY_WHEN_OLD`
 * before the controller moves to the next rung.
 */
const OLD_STEPS = 256;
const LOW_DENSITY_WHEN_OLD = 0.005;
/** If an update leaves less than this fraction of the partition's residual unpublished, the density is not raised. */
const LITTLE_LEFT = 0.25;
/** Up to four local steps per round do not hurt convergence. See docs/algorithm.md. */
const FIRST_LOCAL_STEPS = 4;
/** The maximum number of local steps. At 100 ms per step, such a round takes about half a minute. */
export const MAX_LOCAL_STEPS = 256;
/**
 * The number of partitions on the first rung, unless a bandwidth budget is set. With more, the first pass over them
 * takes a large part of a run.
 */
const FIRST_PARTITIONS = 4;
const MIDDLE_PARTITIONS = 16;
/** The size of a frame's header and magnitudes. */
const FRAME_OVERHEAD_BYTES = 36;
/**
 * Smaller frames are mostly overhead. At this size, the controller adds local steps instead of adding partitions or
 * lowering the density, because longer rounds send twice as many entries for the same bytes.
 */
const LEAST_FRAME_BYTES = 80;
/** The number of bisection steps in the density search. The remaining error is under one byte per frame. */
const BISECTIONS = 24;

/** One step on the ladder of settings, which is ordered from the most traffic to the least. */
type Rung = Pick<ExchangeSetting, 'localSteps' | 'partitions'>;

/** The measurements from which a setting is chosen. */
export interface Conditions {
  readonly parameters: number;
  /** The average number of copies of each update that this peer sends. */
  readonly receivers: number;
  /** The duration of one local step. */
  readonly stepMs: number;
  /** The time per round outside the local steps. */
  readonly restMs: number;
  /** The sustainable rate for updates. */
  readonly lastingBytesPerSecond: number;
  /** The rate allowed for updates right now. It is lower while a queue drains. */
  readonly bytesPerSecond: number;
  /** Whether the rates come from a configured budget rather than from the measured link capacity. */
  readonly isBudget: boolean;
  /** The recent ratio of actual egress to the prediction of `bytesPerSecondOf`. */
  readonly correction: number;
  /** The age of an update when it is applied, measured in this peer's local steps. */
  readonly ageSteps: number;
  /** The fraction of the partition's residual, by L1 norm, that an update leaves unpublished. */
  readonly residualShare: number;
}

/** Predicts the size of a frame in bytes. */
export function frameBytesOf({ partitions, density }: ExchangeSetting, parameters: number): number {
  const size = parameters / partitions;
  // An update has at least one entry. Without this floor, the predicted size could grow as the density falls.
  const share = Math.max(density, 1 / size);
  return FRAME_OVERHEAD_BYTES + (size * share * sparseSignBits(share)) / 8;
}

/** Predicts the egress of updates in bytes per second. */
export function bytesPerSecondOf(setting: ExchangeSetting, conditions: Conditions): number {
  const { parameters, receivers, stepMs, restMs, correction } = conditions;
  const roundMs = setting.localSteps * stepMs + restMs;
  return (1000 * correction * receivers * frameBytesOf(setting, parameters)) / roundMs;
}

/**
 * Returns the ladder of local steps and partitions. Each rung needs about half the bandwidth of the previous one, and
 * the density covers the range in between. See docs/algorithm.md.
 */
export function rungsOf(parameters: number, isBudget: boolean): readonly Rung[] {
  const isWorthIt = (slices: number) =>
    frameBytesOf({ localSteps: 1, partitions: slices, density: LOW_DENSITY }, parameters) >= LEAST_FRAME_BYTES;
  let most = 1;
  while (isWorthIt(2 * most)) most *= 2;
  let localSteps = FIRST_LOCAL_STEPS;
  let partitions = isBudget ? 1 : Math.min(most, FIRST_PARTITIONS);
  const rungs = [{ localSteps, partitions }];
  while (localSteps < MAX_LOCAL_STEPS) {
    // First add partitions, then local steps, then alternate between the two.
    const isSlicesTurn = partitions < MIDDLE_PARTITIONS || partitions < localSteps;
    if (isSlicesTurn && partitions < most) partitions *= 2;
    else localSteps *= 2;
    rungs.push({ localSteps, partitions });
  }
  return rungs;
}

/**
 * Returns the setting that uses the allowed bandwidth. It keeps the current local steps and partitions as long as a
 * density in the preferred range fits.
 */
export function tune(current: ExchangeSetting, conditions: Conditions): ExchangeSetting {
  const rungs = rungsOf(conditions.parameters, conditions.isBudget);
  const affords = (rung: Rung, density: number) =>
    bytesPerSecondOf({ ...rung, density }, conditions) <= conditions.lastingBytesPerSecond;
  const low = (rung: Rung) => lowDensity(rung, conditions);
  let at = rungs.findIndex((rung) => rung.localSteps === current.localSteps && rung.partitions === current.partitions);
  if (at === -1 || !affords(rungs[at]!, low(rungs[at]!)) || affords(rungs[at]!, HIGH_DENSITY)) {
    // Enter a rung in the middle of its density range. For hysteresis, leaving it then takes about a twofold change.
    const fits = rungs.findIndex((rung) => affords(rung, 2 * low(rung)));
    at = fits === -1 ? rungs.length - 1 : fits;
  }
  const filled = fillingDensity(rungs[at]!, conditions);
  // Allow more than HIGH_DENSITY only to use a budget, or if the previous rung would need too much bandwidth.
  const most = at === 0 && !conditions.isBudget ? HIGH_DENSITY : maxDensity(conditions);
  const density = Math.min(most, Math.max(MIN_DENSITY, filled));
  const enough = conditions.residualShare < LITTLE_LEFT && rungs[at]!.partitions === current.partitions;
  return { ...rungs[at]!, density: enough ? Math.min(density, current.density) : density };
}

/** Returns the density below which the controller moves to the next rung. */
function lowDensity(rung: Rung, { parameters, ageSteps }: Conditions): number {
  const isWorthIt = frameBytesOf({ ...rung, density: LOW_DENSITY_WHEN_OLD }, parameters) >= LEAST_FRAME_BYTES;
  return ageSteps > OLD_STEPS && isWorthIt ? LOW_DENSITY_WHEN_OLD : LOW_DENSITY;
}

/** Finds by bisection the highest permitted density at which a rung stays within the allowed rate. */
function fillingDensity(rung: Rung, conditions: Conditions): number {
  let low = MIN_DENSITY / 2;
  let high = maxDensity(conditions);
  for (let n = 0; n < BISECTIONS; n++) {
    const density = (low + high) / 2;
    if (bytesPerSecondOf({ ...rung, density }, conditions) > conditions.bytesPerSecond) high = density;
    else low = density;
  }
  return low;
}

/** Returns the maximum density. A configured budget may be used in full, up to dense updates. */
function maxDensity({ isBudget }: Conditions): number {
  return isBudget ? 1 : MAX_DENSITY;
}
