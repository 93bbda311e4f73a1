import { expect, test } from 'vitest';
import { strategyContestant } from '../../../trainer/compare/contestants.ts';

test("a strategy takes its own settings, but not an override of the scenario's strategy", () => {
  const paths = ['exchange.localSteps', 'training.batchSize', 'exchange.parameters.outerMomentum', 'exchange.strategy'];
  expect(paths.filter(strategyContestant('partial').takes)).toEqual(['exchange.localSteps', 'training.batchSize']);
});
