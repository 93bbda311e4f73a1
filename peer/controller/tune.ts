import { placedSignBits } from '../../src/entropy-coding/entropy.ts';
import type { ExchangeSetting } from '../replica/publisher.ts';

/** Densities that a setting is given where there is a choice: below the lower little is gained, above the upper no more (docs/algorithm.md, The controller). */
export const LOW_DENSITY = 0.01;
export const HIGH_DENSITY = 0.04;
/** Where no budget says what may be sent. */
export const MAX_DENSITY = 2 * HIGH_DENSITY;
/** What the last rung may fall to: below 0.1 % most of the benefit is lost (docs/algorithm.md, The controller). */
export const MIN_DENSITY = 0.001;
/** Where updates are as old as this many local steps when they are applied density falls to this before a rung gives way to the next. */
const OLD_STEPS = 256;
const LOW_DENSITY_WHEN_OLD = 0.005;
/** Where less than this share of a partition's mass is left behind there is not enough to say for more. */
const LITTLE_LEFT = 0.25;
/** Four local steps a round cost nothing (docs/algorithm.md, The controller); from here on they do. */
const FIRST_LOCAL_STEPS = 4;
/** At most so many: half a minute of steps of 100 ms. */
export const MAX_LOCAL_STEPS = 256;
/** With more slices the first turn of each takes a good part of a run; fewer only a budget gives. */
const FIRST_PARTITIONS = 4;
const MIDDLE_PARTITIONS = 16;
/** A frame's header and magnitudes. */
const FRAME_OVERHEAD_BYTES = 36;
/** Shorter frames are mostly that: steps then, not slices, and no lower density, for longer rounds tell twice as many entries by as many bytes. */
const LEAST_FRAME_BYTES = 80;
/** Halvings of the interval of densities: what is left of it costs less than a byte a frame. */
const BISECTIONS = 24;

type Rung = Pick<ExchangeSetting, 'localSteps' | 'partitions'>;

/** What a setting is chosen by. */
export interface Conditions {
  readonly parameters: number;
  /** Copies of a publication that leave this peer, on average. */
  readonly receivers: number;
  /** Duration of a local step, and what a round takes beside its steps. */
  readonly stepMs: number;
  readonly restMs: number;
  /** What publications may take in the long run, and for now: less while a queue drains. */
  readonly lastingBytesPerSecond: number;
  readonly bytesPerSecond: number;
  /** Whether that is a stated budget, rather than what the link is found to carry. */
  readonly isBudget: boolean;
  /** What publications took of late, over what `bytesPerSecondOf` foretold. */
  readonly correction: number;
  /** Local steps that this peer takes while an update waits and travels. */
  readonly ageSteps: number;
  /** See `RoundOutput`. */
  readonly residualShare: number;
}

/** Length of a publication at a setting. */
export function frameBytesOf({ partitions, density }: ExchangeSetting, parameters: number): number {
  const size = parameters / partitions;
  // A publication has one entry at least: it would otherwise cost the more the less is asked for.
  const share = Math.max(density, 1 / size);
  return FRAME_OVERHEAD_BYTES + (size * share * placedSignBits(share)) / 8;
}

/** Egress of publications at a setting, in bytes a second. */
export function bytesPerSecondOf(setting: ExchangeSetting, conditions: Conditions): number {
  const { parameters, receivers, stepMs, restMs, correction } = conditions;
  const roundMs = setting.localSteps * stepMs + restMs;
  return (1000 * correction * receivers * frameBytesOf(setting, parameters)) / roundMs;
}

/**
 * Local steps and partitions in the order in which they are raised (docs/algorithm.md, The controller): each rung costs half of the one
 * before, or a little more. The density fills what lies between.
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
    // Slices up to a point, then steps, then both by turns.
    const isSlicesTurn = partitions < MIDDLE_PARTITIONS || partitions < localSteps;
    if (isSlicesTurn && partitions < most) partitions *= 2;
    else localSteps *= 2;
    rungs.push({ localSteps, partitions });
  }
  return rungs;
}

/** The setting that takes what it may, and keeps to local steps and partitions as they are while a useful density does that. */
export function tune(current: ExchangeSetting, conditions: Conditions): ExchangeSetting {
  const rungs = rungsOf(conditions.parameters, conditions.isBudget);
  const affords = (rung: Rung, density: number) =>
    bytesPerSecondOf({ ...rung, density }, conditions) <= conditions.lastingBytesPerSecond;
  const low = (rung: Rung) => lowDensity(rung, conditions);
  let at = rungs.findIndex((rung) => rung.localSteps === current.localSteps && rung.partitions === current.partitions);
  if (at === -1 || !affords(rungs[at]!, low(rungs[at]!)) || affords(rungs[at]!, HIGH_DENSITY)) {
    // A step to another rung goes to the middle of its densities: it takes about a twofold change of density to leave it again.
    const fits = rungs.findIndex((rung) => affords(rung, 2 * low(rung)));
    at = fits === -1 ? rungs.length - 1 : fits;
  }
  const filled = fillingDensity(rungs[at]!, conditions);
  // Where the next rung is out of reach the density fills the gap; where there is none, more than this brings little.
  const most = at === 0 && !conditions.isBudget ? HIGH_DENSITY : mostDensity(conditions);
  const density = Math.min(most, Math.max(MIN_DENSITY, filled));
  const enough = conditions.residualShare < LITTLE_LEFT && rungs[at]!.partitions === current.partitions;
  return { ...rungs[at]!, density: enough ? Math.min(density, current.density) : density };
}

/** Below this a rung gives way to the next. */
function lowDensity(rung: Rung, { parameters, ageSteps }: Conditions): number {
  const isWorthIt = frameBytesOf({ ...rung, density: LOW_DENSITY_WHEN_OLD }, parameters) >= LEAST_FRAME_BYTES;
  return ageSteps > OLD_STEPS && isWorthIt ? LOW_DENSITY_WHEN_OLD : LOW_DENSITY;
}

/** The density at which a rung takes what it may, within what a density can be. */
function fillingDensity(rung: Rung, conditions: Conditions): number {
  let [low, high] = [MIN_DENSITY / 2, mostDensity(conditions)];
  for (let n = 0; n < BISECTIONS; n++) {
    const density = (low + high) / 2;
    if (bytesPerSecondOf({ ...rung, density }, conditions) > conditions.bytesPerSecond) high = density;
    else low = density;
  }
  return low;
}

/** A budget is used as long as there is anything to say. */
function mostDensity({ isBudget }: Conditions): number {
  return isBudget ? 1 : MAX_DENSITY;
}
