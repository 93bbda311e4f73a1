import { expect, test } from 'vitest';
import { scenarioOf } from '../../../trainer/run/scenario-of.ts';

test.each([
  [
    ['exchange.strategy=local-sgd', 'exchange.density=0.5'],
    /^exchange.density: is not a setting of the strategy local-sgd/,
  ],
  [['simulation.links.latencyMs=5'], /^simulation.links: has no effect on real processes/],
])('the overrides %j are refused', async (set, message) => {
  await expect(scenarioOf('quickstart', { set })).rejects.toThrow(message);
});

test("a scenario's own field may lose its effect", async () => {
  const definition = {
    name: 'test',
    model: 'mlp-64',
    exchange: { strategy: 'partial' as const, density: 0.5 },
    limits: { samples: 100 },
  };
  const { exchange } = await scenarioOf(definition, { set: ['exchange.strategy=local-sgd'] });
  expect(exchange.strategy).toBe('local-sgd');
});
