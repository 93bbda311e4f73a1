import { describe, expect, test } from 'vitest';
import { manifestDigests } from '../../../src/config/run-identity.ts';
import { dataSources } from '../../../trainer/data/data-sources.ts';
import { resolveScenario, type ScenarioDefinition } from '../../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../../trainer/resolver/manifest.ts';
import { stripes } from '../../support/stripes.ts';

const manifest = (more: Partial<ScenarioDefinition> = {}) =>
  manifestOf(
    resolveScenario({ name: 'a', model: 'mlp-100', target: { value: 0.9 }, limits: { samples: 1000 }, ...more }),
    '/',
  );

describe("a manifest's task", () => {
  test('is left out for plain classification, whether it is named or not', async () => {
    const plain = await manifest();
    expect(Object.keys(plain)).not.toContain('task');
    expect(plain.target).toEqual({ metric: 'accuracy', value: 0.9, replicaBytes: null });
    expect(await manifest({ task: 'classification' })).toEqual(plain);
  });

  test('has the settings that the scenario gives, by which peers tell runs apart', async () => {
    const { task, ...rest } = await manifest({ task: { labelSmoothing: 0.1, classWeights: 'balanced' } });
    expect(task).toEqual({ name: 'classification', labelSmoothing: 0.1, classWeights: 'balanced' });
    expect(manifestDigests({ ...rest, task }).training).not.toBe(manifestDigests(rest).training);
  });

  test('is what the data are for, found out from them where their kind does not tell', async () => {
    const { task: _, ...kind } = stripes;
    const open: typeof stripes.open = async (...given) => ({ ...(await stripes.open(...given)), task: 'regression' });
    dataSources.set('numbers', { ...kind, open });
    try {
      const made = await manifest({ data: { kind: 'numbers' as never } });
      expect(made).toMatchObject({ task: { name: 'regression' }, target: { metric: 'loss' } });
    } finally {
      dataSources.delete('numbers');
    }
  });
});

describe('a target', () => {
  test.each([
    ['next-token', 'loss'],
    ['labels', 'accuracy'],
    ['regression', 'loss'],
  ] as const)('of a network for %s is in its %s where the scenario does not say', async (task, metric) => {
    expect((await manifest({ task })).target.metric).toBe(metric);
  });

  test('of 1.88 is one for a loss and none for an accuracy', async () => {
    expect((await manifest({ target: { metric: 'loss', value: 1.88 } })).target.value).toBe(1.88);
    await expect(manifest({ target: { value: 1.88 } })).rejects.toThrow(
      'target.value: expected a number above 0 and at most 1, got 1.88',
    );
  });

  test('in a metric that the task lacks is refused', async () => {
    await expect(manifest({ task: 'regression', target: { metric: 'accuracy', value: 0.9 } })).rejects.toThrow(
      /^target.metric: the regression task has no accuracy metric.*loss or error/,
    );
  });
});

test('an unknown task is refused', () => {
  expect(() => manifest({ task: 'guessing' as never })).toThrow(/^task.name: expected one of "classification"/);
});
