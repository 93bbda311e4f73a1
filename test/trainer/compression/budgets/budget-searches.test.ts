import { expect, test } from 'vitest';
import type { Choice } from '../../../../trainer/compression/budgets/allocation.ts';
import { type BudgetProblem, bytesOf } from '../../../../trainer/compression/budgets/budget-search.ts';
import { budgetSearches, budgetSearchOf } from '../../../../trainer/compression/budgets/budget-searches.ts';

const ALLOWED = 1;

/** A few tensors that can each be halved several times, with different losses. */
const tensors = Array.from({ length: 6 }, (_, tensor): Choice[] =>
  Array.from({ length: 6 }, (_, halvings) => ({
    bytes: Math.round((1_000 * (tensor + 1)) / 2 ** halvings),
    loss: halvings === 0 ? 0 : 0.04 * (7 - tensor) * 1.7 ** halvings,
  })),
);

/** Each changed tensor after the first two increases all losses by half. */
function problem(): BudgetProblem {
  return {
    tensors,
    allowed: ALLOWED,
    initialBound: ALLOWED,
    trials: 200,
    lossWith: async (places) => {
      const losses = places.map((place, tensor) => tensors[tensor]![place]!.loss);
      const changed = places.filter((place) => place > 0).length;
      return losses.reduce((sum, loss) => sum + loss, 0) * 1.5 ** Math.max(0, changed - 2);
    },
  };
}

test.each([...budgetSearches.keys()])('%s stays within the allowed loss and is deterministic', async (name) => {
  const search = budgetSearchOf(name);
  const places = await search.search(problem());
  expect(await problem().lossWith(places)).toBeLessThanOrEqual(ALLOWED);
  expect(bytesOf(problem(), places)).toBeLessThan(21_000);
  expect(await search.search(problem())).toEqual(places);
});

test.each(['genetic', 'controller'])('%s saves more if losses are not additive', async (name) => {
  const bytesWith = async (each: string) => bytesOf(problem(), await budgetSearchOf(each).search(problem()));
  expect(await bytesWith(name)).toBeLessThan(await bytesWith('error-bound'));
});

test('leaves all tensors unchanged if every change loses too much', async () => {
  const hopeless = { ...problem(), lossWith: async (places: readonly number[]) => (places.some(Boolean) ? 9 : 0) };
  for (const { search } of budgetSearches.values()) expect(await search(hopeless)).toEqual([0, 0, 0, 0, 0, 0]);
});
