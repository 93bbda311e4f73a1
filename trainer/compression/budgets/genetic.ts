import { Population } from '../../../src/support/population.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { type BudgetSearch, bytesOf } from './budget-search.ts';
import { errorBoundSearch } from './error-bound.ts';

/** The search stops after this many consecutive candidates that are not worth evaluating. */
const MAX_SKIPPED = 200;

/**
 * Refines the result of the error-bound search by crossover and mutation. Per-tensor losses are rarely exactly
 * additive, so this search uses only the measured loss of the whole model.
 */
export const geneticSearch: BudgetSearch = {
  name: 'genetic',
  async search(problem) {
    const { tensors, allowed, lossWith, trials } = problem;
    const random = seededRandom(1).fork('genetic');
    let best = await errorBoundSearch.search(problem);
    const lengths = tensors.map((choices) => choices.length);
    // Fitness is the size in bytes, with a penalty for exceeding the allowed loss. Lower is better.
    const population = new Population(lengths, random);
    population.add(best, bytesOf(problem, best));
    for (let trial = 0, skipped = 0; trial < trials && skipped < MAX_SKIPPED;) {
      const places = population.child();
      const bytes = bytesOf(problem, places);
      // Skip candidates that were already evaluated or are no smaller than the best.
      if (bytes >= bytesOf(problem, best) || population.has(places)) {
        skipped++;
        continue;
      }
      trial++;
      skipped = 0;
      const loss = await lossWith(places);
      if (loss <= allowed) best = places;
      population.add(places, bytes * Math.max(1, loss / allowed) ** 2);
    }
    return best;
  },
};
