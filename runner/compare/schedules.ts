import type { Comparison, Doubt, Run } from './comparison.ts';
import { shortfallOf } from './crossing.ts';
import type { Row, SeedResult } from './rows.ts';

/** Runs have one schedule if their learning rates, or else their steps, differ by less than this fraction of the peak. */
const TOLERANCE = 0.1;
/** A rate that halves within this last fraction of the steps to the target has probably caused the crossing. */
const SUDDEN_DECAY = 0.1;

/** A score improves when the learning rate decays, so the schedule may decide when a script without `{length}` crosses the target. */
export function scheduleDoubt(comparison: Comparison, row: Row, other: Row, showsNoGain: boolean): Doubt | null {
  const [own, theirs] = [row.results[0]!, other.results[0]!];
  const doubt = (reason: string) => ({ code: 'SCHEDULES_DIFFER', reason, flags: {}, needsPlaceholder: true });
  const steps = `${Math.round(own.run.steps)} and ${Math.round(theirs.run.steps)} steps`;
  const names = `${row.name} and ${other.name}`;
  if (own.run.learningRates.length === 0 || theirs.run.learningRates.length === 0) {
    const differ = Math.abs(own.run.steps - theirs.run.steps) > TOLERANCE * theirs.run.steps;
    return differ ? doubt(`${names} take ${steps}, so their learning rates may follow different schedules`) : null;
  }
  const [ownRate, theirRate] = [relativeRate(own.run), relativeRate(theirs.run)];
  const decisive = own.run.learningRates.filter(({ x }) => x <= Math.min(stepOf(own), stepOf(theirs)));
  if (decisive.some(({ x }) => Math.abs(ownRate(x) - theirRate(x)) > TOLERANCE))
    return doubt(`the learning rates of ${names} follow different schedules, over ${steps}`);
  const theirStep = stepOf(theirs);
  if (
    !showsNoGain &&
    crossesAfterDecay(theirs, own) &&
    theirRate(theirStep) < theirRate((1 - SUDDEN_DECAY) * theirStep) / 2
  )
    return doubt(
      `${other.name} reaches the target only when its learning rate drops, and may gain from a shorter schedule`,
    );
  const endsBetter = shortfallOf(own.finalScore, comparison.target) < shortfallOf(theirs.finalScore, comparison.target);
  const isHeldBack = showsNoGain && other.system.isBaseline && endsBetter && ownRate(stepOf(own)) < 1 / 2;
  return isHeldBack
    ? doubt(`the target is reached only as the learning rate decays, so ${row.name} may gain from a shorter schedule`)
    : null;
}

/** Warns if a shorter schedule would probably help one machine more than a swarm. */
export function scheduleWarning(baseline: Row, rows: readonly Row[]): string | null {
  const [alone] = baseline.results;
  if (alone!.run.length !== null || !rows.some(({ results }) => crossesAfterDecay(alone!, results[0]!))) return null;
  const problem = `The learning rate of ${baseline.name} has decayed by the time that it reaches the target`;
  return `${problem}, so the speed-up may be smaller if the script takes {length}.`;
}

/** Whether one run reaches the target with less than half of the relative learning rate with which another does. */
function crossesAfterDecay(one: SeedResult, another: SeedResult): boolean {
  const rateOf = (result: SeedResult) => relativeRate(result.run)(stepOf(result));
  const areKnown = [one, another].every(({ seconds, run }) => seconds !== null && run.learningRates.length > 0);
  return areKnown && rateOf(one) < rateOf(another) / 2;
}

function stepOf({ samples, run }: SeedResult): number {
  return samples === null ? run.steps : samples / run.samplesPerStep;
}

/** Returns the learning rate by step as a fraction of its peak, because a script may scale it by the number of peers. */
function relativeRate({ learningRates }: Run): (step: number) => number {
  const peak = Math.max(...learningRates.map(({ y }) => y));
  return (step) => (learningRates.findLast(({ x }) => x <= step) ?? learningRates[0]!).y / peak;
}
