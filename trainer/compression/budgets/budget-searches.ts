import { lookUpRegistered } from '../../../src/support/registered.ts';
import type { BudgetSearch } from './budget-search.ts';
import { learnedController } from './controller.ts';
import { errorBoundSearch } from './error-bound.ts';
import { geneticSearch } from './genetic.ts';

/** All searches, keyed by their `murmur shrink --search` name. */
export const budgetSearches = new Map<string, BudgetSearch>(
  [errorBoundSearch, geneticSearch, learnedController].map((search) => [search.name, search]),
);

/** Looks up a search. Throws CONFIG_INVALID if the name is unknown. */
export function budgetSearchOf(name = errorBoundSearch.name): BudgetSearch {
  return lookUpRegistered(budgetSearches, name, '--search');
}
