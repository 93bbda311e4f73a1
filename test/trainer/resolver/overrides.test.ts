import { describe, expect, test } from 'vitest';
import { resolveScenario, type ScenarioDefinition } from '../../../trainer/resolver/define-scenario.ts';
import { applyOverrides, parseOverride } from '../../../trainer/resolver/overrides.ts';

const script: ScenarioDefinition = {
  name: 'script',
  model: 'mlp-100',
  exchange: { strategy: 'partial' as const, density: 0.5 },
  target: { value: 0.9 },
  limits: { samples: 1000 },
};

describe('--set', () => {
  test('says how to quote a list that is not JSON', () => {
    expect(() => parseOverride('simulation.faults=[{kind:part}]')).toThrow(/not valid JSON.*double quotes/);
  });

  test.each<[string, unknown]>([
    ['target.value=0.85', 0.85],
    ['task.classWeights=balanced', 'balanced'],
    ['task.classWeights=1,2', [1, 2]],
    ['limits.samples=1e6', 1_000_000],
    ['exchange.lookahead=recent', 'recent'],
    ['exchange.lookahead=2.5', 2.5],
    ['exchange.warmup=0.5,0.1', [0.5, 0.1]],
    ['exchange.warmup=[0.5, 0.1]', [0.5, 0.1]],
    ['exchange.warmup=', []],
    ['simulation.faults=[{"kind":"part","atMs":200,"peers":[0,1]}]', [{ kind: 'part', atMs: 200, peers: [0, 1] }]],
    ['simulation.faults={"kind":"crash","atMs":1,"peer":0}', [{ kind: 'crash', atMs: 1, peer: 0 }]],
    [
      'simulation.links.latencyMs=[[0,5],[5,0]]',
      [
        [0, 5],
        [5, 0],
      ],
    ],
    ['data.classes=["a,b","c"]', ['a,b', 'c']],
    ['data.classes=[1,2]', ['1', '2']],
    ['data.path=/a=b', '/a=b'],
    ['data.path=12', '12'],
    ['data.path=null', null],
    ['data.train=null', null],
    ['control=null', null],
    ['model=lenet-300-100', 'lenet-300-100'],
    ['seed=x', 'x'],
    ['simulation.links.latencyMs=x', 'x'],
  ])('%s is typed as the field is', (text, value) => {
    expect(parseOverride(text)).toEqual({ path: text.slice(0, text.indexOf('=')).split('.'), value });
  });

  test('a word for a section is what scripts may write, too', () => {
    expect(parseOverride('task=regression')).toEqual({ path: ['task', 'name'], value: 'regression' });
  });

  test.each([
    ['exchange.localstep=1', 'exchange.localstep', /did you mean exchange.localSteps\?/],
    ['taget.value=1', 'taget.value', /did you mean target.value\?/],
    ['__proto__.polluted=1', '__proto__.polluted', /unknown/],
    ['exchange=1', 'exchange', /is a section.*--set exchange.strategy=/],
    ['seed', '--set', /expected path=value, got "seed"/],
    ['=5', '--set', /expected path=value/],
  ])('%s is refused', (text, field, message) => {
    const parse = () => parseOverride(text);
    expect(parse).toThrow(message);
    expect(parse).toThrow(
      expect.objectContaining({ failure: expect.objectContaining({ code: 'CONFIG_INVALID', field }) }),
    );
  });

  test('goes over the script, later over earlier, and leaves all else alone', () => {
    const overrides = ['seed=3', 'exchange.localSteps=2', 'data.kind=mnist', 'seed=4'].map(parseOverride);
    const changed = applyOverrides(script, overrides);
    expect(changed).toMatchObject({
      seed: 4,
      exchange: { density: 0.5, localSteps: 2 },
      data: { kind: 'mnist' },
    });
    expect(script.exchange).toEqual({ strategy: 'partial', density: 0.5 });
    expect(resolveScenario(changed).target).toEqual({ metric: null, value: 0.9, replicaBytes: null });
  });

  test('is held to the same ranges as the script', () => {
    expect(() => resolveScenario(applyOverrides(script, [parseOverride('peers=0')]))).toThrow(/^peers: .*got 0/);
  });
});
