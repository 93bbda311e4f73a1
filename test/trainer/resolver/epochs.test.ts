import { expect, test } from 'vitest';
import { defineScenario } from '../../../api/define-scenario.ts';
import { resolveScenario, type ScenarioDefinition } from '../../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../../trainer/resolver/manifest.ts';
import { applyOverrides, parseOverride } from '../../../trainer/resolver/overrides.ts';

const base = { name: 'a', data: { train: 400, test: 50 }, target: { value: 0.9 } };
const manifestWith = (limits: ScenarioDefinition['limits'], ...overrides: string[]) =>
  manifestOf(resolveScenario(applyOverrides(defineScenario({ ...base, limits }), overrides.map(parseOverride))), '.');

test('an epoch is one pass of the whole swarm over the training set', async () => {
  expect(await manifestWith({ epochs: 2.5 })).toEqual(await manifestWith({ samples: 1000 }));
});

test('overriding either limit replaces the other', async () => {
  expect((await manifestWith({ samples: 77 }, 'limits.epochs=3')).limits.samples).toBe(1200);
  expect((await manifestWith({ epochs: 3 }, 'limits.samples=77')).limits.samples).toBe(77);
});

test('a script that sets both is refused', () => {
  expect(() => resolveScenario({ ...base, limits: { epochs: 1, samples: 5 } })).toThrow(
    /limits.epochs: cannot be combined/,
  );
});
