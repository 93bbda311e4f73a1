import { expect, test } from 'vitest';
import { type EntrantOptions, entrantsOf, SCRIPT_FIELDS, scenarioOf } from '../../../loop/compare/entrants.ts';
import { applyScriptOverrides, resolveScriptScenario } from '../../../loop/script/script-scenario.ts';
import { commonTexts, parseAssignments } from '../../../runner/compare/assignments.ts';
import { variantName } from '../../../runner/compare/variants.ts';

function systems(options: EntrantOptions, set: string[] = [], command = ['python', 'train.py']) {
  const assignments = parseAssignments(SCRIPT_FIELDS, set);
  const scenario = resolveScriptScenario(
    applyScriptOverrides({ command, mode: 'simulated' }, commonTexts(assignments)),
  );
  return Object.fromEntries(
    entrantsOf(scenario, assignments, options).map((entrant) => [
      variantName(entrant.name, entrant),
      { ...scenarioOf(entrant, scenario), tuned: Object.keys(entrant.ranges) },
    ]),
  );
}

test.each<[EntrantOptions, string]>([
  [{}, 'one-machine adaptive'],
  [{ strategies: ['adaptive'] }, 'one-machine adaptive'],
  [{ strategies: ['adaptive', 'ddp', 'methods/demo.py'] }, 'adaptive ddp demo'],
  [{ strategies: ['diloco', 'one-machine'], rivals: [['python', 'ring.py']] }, 'one-machine diloco ring'],
])('%j compares %s', (options, names) => {
  expect(Object.keys(systems(options)).join(' ')).toBe(names);
});

test('a parameter reaches the commands that name it, or else the strategies that take any', () => {
  const options = { strategies: ['adaptive', 'diloco'], rivals: [['python', 'ring.py']], tune: true };
  const set = ['parameters.lr=0.1,0.2', 'parameters.bits=4', 'diloco:parameters.outer_lr=0.1..1'];
  const all = systems(options, set, ['python', 'train.py', '--lr={lr}']);
  const tuned = ['parameters.outer_lr', 'parameters.local_steps', 'parameters.momentum'];
  expect(Object.entries(all).map(([name, each]) => [name, each.strategy, each.parameters, each.tuned])).toEqual([
    ['adaptive, lr=0.1', 'adaptive', { lr: 0.1 }, []],
    ['adaptive, lr=0.2', 'adaptive', { lr: 0.2 }, []],
    ['diloco, lr=0.1', 'diloco', { lr: 0.1, bits: 4 }, tuned],
    ['diloco, lr=0.2', 'diloco', { lr: 0.2, bits: 4 }, tuned],
    ['ring', 'distributed', {}, []],
  ]);
});

test('one machine is not swept over what only a swarm has', () => {
  expect(Object.keys(systems({}, ['budget=1e5,1e6']))).toEqual([
    'one-machine',
    'adaptive, budget=100000',
    'adaptive, budget=1000000',
  ]);
});

test.each<[EntrantOptions, string[], string]>([
  [{ strategies: ['dilocco'] }, [], 'did you mean diloco?'],
  [{ strategies: ['ddp', 'mine/ddp.py'] }, [], 'two systems are named ddp'],
  [{ strategies: ['ddp'], baseline: ['python', 'all.py'] }, [], 'add one-machine'],
  [{}, ['parameters.lr=0.1..1'], 'put {lr} in the command'],
  [{}, ['ddp:parameters.bits=16'], 'ddp is not among the compared systems'],
  [{}, ['adaptive:peers=8'], 'cannot give adaptive its own peers'],
  [{}, ['budget=1..2'], 'budget: expected'],
])('refuses %j with %j', (options, set, problem) => {
  expect(() => systems(options, set)).toThrow(problem);
});
