import { seededRandom } from '../../support/random.ts';
import { type BudgetSearch, bytesOf } from './budget-search.ts';
import { errorBoundSearch } from './error-bound.ts';

/** The initial logit of each choice made by the error-bound search. All other logits start at 0. */
const FIRST_LEAN = 3;
const RATE = 0.5;
/** The decay rate of the reward baseline. */
const MEMORY = 0.8;
/** Rewards are clamped to this minimum. */
const WORST = -1;

/**
 * Learns a softmax policy over each tensor's choices with REINFORCE (as in Zoph and Le, Neural Architecture Search with
 * Reinforcement Learning, ICLR 2017). The policy is a plain table of logits.
 */
export const learnedController: BudgetSearch = {
  name: 'controller',
  async search(problem) {
    const { tensors, allowed, lossWith, trials } = problem;
    const random = seededRandom(1).fork('controller');
    let best = await errorBoundSearch.search(problem);
    const before = bytesOf(problem, best);
    const leanings = tensors.map((choices, index) =>
      choices.map((_, place) => (place === best[index] ? FIRST_LEAN : 0)),
    );
    let usual = 0;
    for (let trial = 0; trial < trials; trial++) {
      const chances = leanings.map(softmax);
      const places = chances.map((each) => drawn(each, random.uniform()));
      const bytes = bytesOf(problem, places);
      const loss = await lossWith(places);
      if (loss <= allowed && bytes < bytesOf(problem, best)) best = places;
      const gain = Math.max(WORST, 1 - bytes / before - Math.max(0, loss / allowed - 1));
      for (const [index, each] of chances.entries()) {
        for (const [place, chance] of each.entries()) {
          leanings[index]![place]! += RATE * (gain - usual) * ((place === places[index] ? 1 : 0) - chance);
        }
      }
      usual = MEMORY * usual + (1 - MEMORY) * gain;
    }
    return best;
  },
};

function softmax(leanings: readonly number[]): number[] {
  const most = Math.max(...leanings);
  const weights = leanings.map((leaning) => Math.exp(leaning - most));
  const sum = weights.reduce((one, other) => one + other, 0);
  return weights.map((weight) => weight / sum);
}

/** Samples an index from a distribution, given a uniform random number `at`. */
function drawn(chances: readonly number[], at: number): number {
  let sum = 0;
  const place = chances.findIndex((chance) => {
    sum += chance;
    return sum > at;
  });
  return place === -1 ? chances.length - 1 : place;
}
