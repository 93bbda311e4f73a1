import { expect, test } from 'vitest';
import { withParameters } from '../../../loop/script/parameters.ts';
import { resolveScriptScenario } from '../../../loop/script/script-scenario.ts';

const command = ['python', 'train.py', '--lr={lr}', '{note}', '{length}', '{constructor}'];

test('the command takes the parameters that it names, as plain text, and the strategy gets the others', () => {
  const parameters = { lr: 0.5, note: '$& {lr}', local_steps: 3 };
  expect(withParameters(resolveScriptScenario({ command, parameters, strategy: 'diloco' }))).toMatchObject({
    command: ['python', 'train.py', '--lr=0.5', '$& {lr}', '{length}', '{constructor}'],
    parameters: { local_steps: 3 },
    mode: 'simulated',
  });
});

test('a parameter that nothing takes is refused', () => {
  const scenario = resolveScriptScenario({ command, parameters: { rate: 1 } });
  expect(() => withParameters(scenario)).toThrow('put {rate} in');
});

test('a rival needs the simulator, and a known name', () => {
  expect(() => resolveScriptScenario({ command, strategy: 'ddp', mode: 'real' })).toThrow('only in the simulator');
  expect(() => resolveScriptScenario({ command, strategy: 'dilco' })).toThrow('sparseloco');
});
