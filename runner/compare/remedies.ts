/** What settles the doubts that are left when a comparison has stopped. */
import type { Comparison, Doubt } from './comparison.ts';
import { countsCompleteRuns } from './lengths.ts';

type Remedy = Pick<Doubt, 'advice' | 'flags' | 'needsPlaceholder'>;

/** The most seeds that a comparison adds by itself. */
export const MAX_SEEDS = 10;
/** A suggested budget is this many times as large as the one that was spent. */
const GROWTH = 4;

export function seedRemedy({ plan, isOutOfTime }: Comparison, seeds: number): Remedy {
  // A larger budget could not even double the seeds.
  if (seeds > MAX_SEEDS / 2) return { flags: { seeds: `${GROWTH * seeds}` } };
  if (plan.seeds !== null) return { flags: { seeds: false } };
  return { flags: isOutOfTime ? { 'max-minutes': `${GROWTH * plan.maxMinutes}` } : { seeds: `${MAX_SEEDS}` } };
}

/** For a system that has missed the target. */
export function missRemedy(comparison: Comparison): Remedy {
  const { plan, lengthUnit, isOutOfTime, systems } = comparison;
  if (!countsCompleteRuns(comparison)) return { flags: {}, needsPlaceholder: true };
  if (plan.lengths !== 'searched') return { flags: { lengths: false } };
  const runs = systems.flatMap(({ seeds }) => seeds.flat());
  if (lengthUnit !== null) {
    const limit = runs.some(({ isCutShort }) => isCutShort) ? 'seconds' : lengthUnit;
    return { advice: `choose an easier target, or raise limits.${limit}`, flags: {} };
  }
  if (isOutOfTime) return { flags: { 'max-minutes': `${GROWTH * plan.maxMinutes}` } };
  const longest = Math.max(...runs.map(({ length }) => length!));
  return {
    advice: 'choose an easier target, or try longer runs',
    flags: { lengths: [2, 4, 8].map((each) => each * longest).join() },
  };
}
