import { describe, expect, test } from 'vitest';
import { defineScenario } from '../../../api/define-scenario.ts';
import { resolveScenario, type ScenarioDefinition } from '../../../trainer/resolver/define-scenario.ts';

const least: ScenarioDefinition = {
  name: 'least',
  model: 'mlp-100',
  target: { value: 0.9 },
  limits: { samples: 1000 },
};

describe('a scenario', () => {
  test('needs a name, a model and a limit; the rest has defaults', () => {
    expect(resolveScenario(least)).toEqual({
      name: 'least',
      describe: '',
      newHead: false,
      seed: 1,
      peers: 4,
      processes: null,
      model: 'mlp-100',
      structure: null,
      start: null,
      task: { name: null, labelSmoothing: 0, classWeights: null },
      data: { kind: 'digits', path: null, train: null, test: null, labelsPerPeer: null },
      training: {
        batchSize: 32,
        learningRate: 0.1,
        momentum: 0.9,
        schedule: 'cosine',
        clipNorm: null,
        l1: 0,
        optimizer: 'sgd',
        weightDecay: 0,
        beta2: 0.99,
        warmup: 0,
        guard: true,
      },
      exchange: {
        strategy: 'adaptive',
        budgetBytesPerSecond: null,
        latticeBits: 24,
        untrusted: false,
      },
      compression: { enabled: false, density: 0.05, levels: 8 },
      evaluation: { everySamples: null, samples: 2048 },
      target: { metric: null, value: 0.9, replicaBytes: null },
      limits: { samples: 1000, per: 'swarm', seconds: null },
      backend: null,
      control: null,
      mode: 'real',
      simulation: {
        links: {
          uplinkMbits: 1000,
          downlinkMbits: null,
          latencyMs: 0.5,
          jitterMs: 0,
          overtakingMs: 0,
          connectionSeconds: null,
          corruption: 0,
        },
        step: { ms: 5, spread: 0, slowness: 1 },
        evaluationMs: 50,
        trace: false,
        faults: [],
      },
    });
  });

  test('is returned as written, so that overrides come before defaults', () => {
    expect(defineScenario(least)).toBe(least);
  });

  test.each<[string, object, string, RegExp]>([
    [
      'a value out of range',
      { exchange: { localSteps: 0 } },
      'exchange.localSteps',
      /an integer of at least 1 .*got 0;/,
    ],
    ['a fraction for a count', { peers: 2.5 }, 'peers', /expected an integer.*got 2.5/],
    ['a wrong type', { seed: 'one' }, 'seed', /expected an integer.*got "one"/],
    [
      'a wrong choice',
      { data: { kind: 'minst' } },
      'data.kind',
      /one of "digits", "mnist", "cifar10", .*, got "minst"/,
    ],
    [
      'an unknown strategy',
      { exchange: { strategy: 'x' } },
      'exchange.strategy',
      /one of "adaptive", "partial", "trellis", "dense", .*, got "x"/,
    ],
    [
      'an unknown optimizer',
      { training: { optimizer: 'x' } },
      'training.optimizer',
      /one of "sgd", .*"adamw".*, got "x"/,
    ],
    ['neither of two forms', { exchange: { lookahead: 'most' } }, 'exchange.lookahead', /"recent" or a number/],
    [
      'a strategy for peers that trust each other',
      { exchange: { strategy: 'dense', untrusted: true } },
      'exchange.untrusted',
      /is not a setting of the strategy dense, .*set exchange.strategy=adaptive/,
    ],
    [
      'more untrusted peers than one can watch',
      { exchange: { untrusted: true }, peers: 65 },
      'exchange.untrusted',
      /supports at most 64 peers/,
    ],
    ['a wrong mode', { mode: 'imagined' }, 'mode', /one of "real", "simulated", got "imagined"/],
    [
      'a bandwidth of nothing',
      { simulation: { links: { uplinkMbits: [40, 0] } } },
      'simulation.links.uplinkMbits.1',
      /a number of at least 0.001 and at most 1000000, got 0/,
    ],
    [
      'a fault of no kind',
      { simulation: { faults: [{ kind: 'flood', atMs: 1 }] } },
      'simulation.faults.0.kind',
      /flood/,
    ],
    [
      'a fault without its peer',
      { simulation: { faults: [{ kind: 'crash', atMs: 1 }] } },
      'simulation.faults.0.peer',
      /got nothing/,
    ],
    ['a bad item of a list', { exchange: { warmup: [0.5, 2] } }, 'exchange.warmup.1', /above 0 and at most 1, got 2/],
    ['a bad name', { name: 'No Spaces' }, 'name', /lowercase letters, digits and dashes/],
    ['a size without a score', { target: { replicaBytes: 9000 } }, 'target.replicaBytes', /needs a score/],
    ['a missing section', { limits: undefined }, 'limits.samples', /got nothing/],
    ['a missing value', { limits: {} }, 'limits.samples', /got nothing/],
    ['no model', { model: 5 }, 'model', /a model name such as/],
  ])('with %s names the field', (_, fault, field, message) => {
    const define = () => resolveScenario({ ...least, ...fault } as never);
    expect(define).toThrow(message);
    expect(define).toThrow(
      expect.objectContaining({ failure: expect.objectContaining({ code: 'CONFIG_INVALID', field }) }),
    );
  });

  test.each([
    [{ exchange: { localStep: 4 } }, 'exchange.localStep: unknown in the scenario; did you mean localSteps?'],
    [{ exchnage: {} }, 'exchnage: unknown in the scenario; did you mean exchange?'],
    [{ limits: { sample: 5 } }, 'limits.sample: unknown in the scenario; did you mean samples?'],
    [
      { training: { zzzzzz: 5 } },
      'zzzzzz: unknown in the scenario; use one of batchSize, learningRate, momentum, schedule',
    ],
  ])('with an unknown key names the nearest: %o', (fault, message) => {
    expect(() => resolveScenario({ ...least, ...fault } as never)).toThrow(message);
  });

  test('shows no more of a wrong value than a line holds', () => {
    const wrong = { ...least, seed: 'x'.repeat(10_000) } as never;
    expect(() => resolveScenario(wrong)).toThrow(/^.{1,300}$/);
  });

  test('that is none is refused', () => {
    expect(() => resolveScenario(7)).toThrow(/^the scenario: expected a section/);
  });
});

test.each([
  {},
  { exchange: { budgetBytesPerSecond: 10_000 } },
  { peers: 17, exchange: { topology: 'direct' } },
  { exchange: { topology: 'gossip' } },
  { exchange: { untrusted: true } },
  { peers: 17 },
])('the strategy of %j is adaptive', (fields) => {
  expect(resolveScenario({ ...least, ...fields }).exchange.strategy).toBe('adaptive');
});

test.each([
  [
    { density: 0.1 },
    'exchange.density: is not a setting of the strategy adaptive, but of partial, trellis, dgc, sparseloco; remove it, or set exchange.strategy=partial',
  ],
  [{ strategy: 'partial', budgetBytesPerSecond: 1000 }, 'set exchange.strategy=adaptive'],
  [{ strategy: 'all-reduce', topology: 'gossip' }, 'exchange.topology: is not a setting of the strategy all-reduce'],
  [{ strategy: 'dense', untrusted: true }, 'exchange.untrusted: is not a setting of the strategy dense'],
  [{ strategy: 'local-sgd', parameters: { outerMomentum: 0.5 } }, 'set exchange.strategy=diloco'],
])('the exchange %j is refused for a setting of another strategy', (exchange, message) => {
  expect(() => resolveScenario({ ...least, exchange })).toThrow(message);
});

test.each([
  [{ simulation: { faults: Array(10_001).fill({ kind: 'slow', atMs: 0, peer: 0, slowness: 1 }) } }, '10,000'],
  [{ simulation: { links: { latencyMs: Array(65).fill(Array(65).fill(1)) } } }, '64'],
  [{ exchange: { warmup: Array(17).fill(0.5) } }, '16'],
])('a list that is too long is refused with its limit (%#)', (fields, limit) => {
  expect(() => resolveScenario({ ...least, ...fields })).toThrow(`items, but the limit is ${limit};`);
});
