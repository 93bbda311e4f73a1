import { allocate } from './allocation.ts';
import type { BudgetSearch } from './budget-search.ts';

/**
 * If the measured loss is too high, the bound shrinks by `BACKOFF` until it reaches this fraction of the allowed loss.
 */
const MIN_BOUND = 1 / 64;
const BACKOFF = 0.7;
/** The number of bisection steps between the last bound that failed and the first that passed. */
const HALVINGS = 3;

/**
 * Treats per-tensor losses as additive, and searches for the largest bound that passes (Jin et al., DeepSZ, HPDC 2019).
 */
export const errorBoundSearch: BudgetSearch = {
  name: 'error-bound',
  async search({ tensors, allowed, initialBound, lossWith }) {
    const tried = async (bound: number) => {
      const places = allocate(tensors, bound);
      return (await lossWith(places)) <= allowed ? places : null;
    };
    let bound = initialBound;
    let best = await tried(bound);
    if (best !== null) return best;
    while (best === null) {
      bound *= BACKOFF;
      if (bound < MIN_BOUND * allowed) return tensors.map(() => 0);
      best = await tried(bound);
    }
    let tooMuch = bound / BACKOFF;
    for (let halving = 0; halving < HALVINGS; halving++) {
      const middle = (bound + tooMuch) / 2;
      const places = await tried(middle);
      if (places === null) {
        tooMuch = middle;
      } else {
        best = places;
        bound = middle;
      }
    }
    return best;
  },
};
