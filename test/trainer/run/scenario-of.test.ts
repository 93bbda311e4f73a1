import { expect, test } from 'vitest';
import { defineScenario } from '../../../api/define-scenario.ts';
import { scriptOf } from '../../../api/script.ts';
import { resolveScriptScenario } from '../../../loop/script/script-scenario.ts';
import { scenarioOf } from '../../../trainer/run/scenario-of.ts';
import { Workplace } from '../../end-to-end/workplace.ts';

const workplace = new Workplace();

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

test.each<[object, string, RegExp]>([
  [{ exchange: { localSteps: 8 } }, 'exchange.strategy=partial', /or set exchange.strategy=partial$/],
  [{ exchange: { strategy: 'dense', untrusted: true } }, 'exchange.untrusted=false', /^exchange.untrusted: is not/],
  [{ exchange: { parameters: { outerMomentum: 0.5 } } }, 'exchange.strategy=diloco', /^exchange.parameters/],
  [{ target: { replicaBytes: 9000 } }, 'target.value=0.9', /needs a score/],
  [{ limits: undefined }, 'limits.samples=100', /^limits.samples/],
])('a scenario with %j is refused, unless %s corrects it', async (fields, assignment, message) => {
  const definition = defineScenario({ name: 'test', model: 'mlp-64', limits: { samples: 100 }, ...fields });
  await expect(scenarioOf(definition, {})).rejects.toThrow(message);
  await expect(scenarioOf(definition, { set: [assignment] })).resolves.toMatchObject({ name: 'test' });
});

test("an override also corrects a script's scenario", async () => {
  const fields = "{ command: ['python', 'train.py'], strategy: 'ddp', mode: 'real' }";
  const file = await workplace.write(
    'script.mjs',
    `import { defineScenario } from 'murmuration'; export default defineScenario(${fields});`,
  );
  const resolved = async (...set: string[]) => resolveScriptScenario((await scriptOf(file, { set }))!);
  await expect(resolved()).rejects.toThrow('runs only in the simulator');
  expect(await resolved('mode=simulated')).toMatchObject({ strategy: 'ddp', mode: 'simulated' });
});
