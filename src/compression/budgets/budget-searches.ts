import { registered } from '../../support/registered.ts';
import type { BudgetSearch } from './budget-search.ts';
import { learnedController } from './controller.ts';
import { errorBoundSearch } from './error-bound.ts';
import { geneticSearch } from './genetic.ts';

/** All searches, by the name that `murmur shrink --search` takes. */
export const budgetSearches = new Map<string, BudgetSearch>(
  [errorBoundSearch, geneticSearch, learnedController].map((search) => [search.name, search]),
);

/** Throws CONFIG_INVALID where there is none of that name. */
export function budgetSearchOf(name = errorBoundSearch.name): BudgetSearch {
  return registered(budgetSearches, name, '--search');
}
