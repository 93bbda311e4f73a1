import { seededRandom } from '../../../src/support/random.ts';
import { type BudgetSearch, bytesOf } from './budget-search.ts';
import { errorBoundSearch } from './error-bound.ts';

/** The initial logit of each choice made by the error-bound search. All other logits start at 0. */
const INITIAL_LOGIT = 3;
const LEARNING_RATE = 0.5;
/** The decay rate of the reward baseline. */
const BASELINE_DECAY = 0.8;
/** Rewards are clamped to this minimum. */
const MIN_REWARD = -1;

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
    const logits = tensors.map((choices, index) =>
      choices.map((_, place) => (place === best[index] ? INITIAL_LOGIT : 0)),
    );
    let baseline = 0;
    for (let trial = 0; trial < trials; trial++) {
      const probabilities = logits.map(softmax);
      const places = probabilities.map((each) => sample(each, random.uniform()));
      const bytes = bytesOf(problem, places);
      const loss = await lossWith(places);
      if (loss <= allowed && bytes < bytesOf(problem, best)) best = places;
      const reward = Math.max(MIN_REWARD, 1 - bytes / before - Math.max(0, loss / allowed - 1));
      for (const [index, each] of probabilities.entries()) {
        for (const [place, chance] of each.entries()) {
          logits[index]![place]! += LEARNING_RATE * (reward - baseline) * ((place === places[index] ? 1 : 0) - chance);
        }
      }
      baseline = BASELINE_DECAY * baseline + (1 - BASELINE_DECAY) * reward;
    }
    return best;
  },
};

function softmax(logits: readonly number[]): number[] {
  const most = Math.max(...logits);
  const weights = logits.map((logit) => Math.exp(logit - most));
  const sum = weights.reduce((one, other) => one + other, 0);
  return weights.map((weight) => weight / sum);
}

/** Samples an index from a distribution, given a uniform random number `at`. */
function sample(probabilities: readonly number[], at: number): number {
  let sum = 0;
  const place = probabilities.findIndex((probability) => {
    sum += probability;
    return sum > at;
  });
  return place === -1 ? probabilities.length - 1 : place;
}
