import { describe, expect, test } from 'vitest';
import { Accumulator } from '../../../peer/accumulator/vectors/accumulator.ts';
import { type LookaheadConditions, residualFactor } from '../../../peer/strategies/lookahead.ts';
import { PlainRule } from '../../../peer/strategies/plain-rule.ts';

const unit = 2 ** -4;
const likely: LookaheadConditions = { members: 4, delayRounds: 1, localSteps: 4, labelSkew: 0 };

function replicaOf(...shared: number[]): Accumulator {
  return new Accumulator(
    Int32Array.from(shared, (value) => value / unit),
    { unit, origin: 'a/0', hashSeed: 0 },
  );
}

const weightsOf = (rule: PlainRule) => [...rule.handOut()];

/** Takes one step of plain SGD with a learning rate of 1, as a learner would. */
function step(rule: PlainRule, ...gradient: number[]): void {
  rule.accumulate(rule.handOut().map((weight, i) => weight - rule.stepScale * gradient[i]!));
}

function publish(accumulator: Accumulator, rule: PlainRule, positions: number[], values: number[]): void {
  const delta = {
    positions: Uint32Array.from(positions),
    offset: 0,
    values: Int32Array.from(values, (value) => value / unit),
  };
  accumulator.publish(delta);
  rule.published(delta);
}

describe('the residual factor', () => {
  test.each([
    // Columns: n, H, delay, c. Training was stable at each of these settings.
    [4, 4, 1, 2],
    [4, 16, 5, 4],
    [16, 4, 1, 4],
    [16, 4, 5, 8.94],
    [64, 4, 1, 16],
    [64, 4, 5, 35.78],
    [64, 16, 1, 32],
    [1, 4, 100, 1],
    [2, 1, 1, Math.SQRT2],
  ])('of %i peers, %i local steps and a delay of %i rounds is %f', (members, localSteps, delayRounds, factor) => {
    expect(residualFactor({ members, localSteps, delayRounds, labelSkew: 0 })).toBeCloseTo(factor, 2);
  });

  test('is min(n, max(sqrt(n), n/4, n sqrt(H delay)/8)), from 1 to n, and grows with delay', () => {
    for (const members of [1, 2, 3, 4, 8, 16, 100, 4096]) {
      let former = 0;
      for (const localSteps of [1, 4, 32]) {
        for (const delayRounds of [1, 1.5, 7, 40]) {
          const factor = residualFactor({ members, localSteps, delayRounds, labelSkew: 0 });
          const wanted = Math.max(members ** 0.5, members / 4, (members * (localSteps * delayRounds) ** 0.5) / 8);
          expect(factor).toBeCloseTo(Math.min(members, wanted), 9);
          expect(factor).toBeGreaterThanOrEqual(1);
          expect(factor).toBeLessThanOrEqual(members);
          if (delayRounds > 1) expect(factor).toBeGreaterThanOrEqual(former);
          former = factor;
        }
      }
    }
  });
});

describe('the residual lookahead', () => {
  test('adds c times the residual to the shared weights, and moves back by c - 1 times each update', () => {
    const accumulator = replicaOf(1, 2);
    const rule = new PlainRule(3, accumulator);
    rule.beginRound(likely);
    expect(weightsOf(rule)).toEqual([1, 2]);
    step(rule, 0.5, 0);
    expect(weightsOf(rule)).toEqual([1 - 3 * 0.5, 2]);
    publish(accumulator, rule, [0], [-0.5]);
    expect(weightsOf(rule)).toEqual([0.5, 2]);
    expect(rule.label).toBe('3 x residual');
  });

  test('includes the residual of earlier rounds', () => {
    const accumulator = replicaOf(0);
    const rule = new PlainRule(2, accumulator);
    rule.beginRound(likely);
    step(rule, 1);
    for (let round = 0; round < 5; round++) rule.beginRound(likely);
    expect(weightsOf(rule)).toEqual([-2]);
  });
});

describe('recent', () => {
  test('starts every round at the shared weights if the delay is one round', () => {
    const accumulator = replicaOf(1, 2);
    const rule = new PlainRule('recent', accumulator);
    for (let round = 0; round < 3; round++) {
      rule.beginRound(likely);
      expect(weightsOf(rule)).toEqual([...accumulator.sum.values].map((value) => value * unit));
      step(rule, 0.5, -0.25);
      const first = accumulator.sum.values[0]! * unit;
      const second = accumulator.sum.values[1]! * unit;
      expect(weightsOf(rule)).toEqual([first - 4 * 0.5, second + 4 * 0.25]);
      publish(accumulator, rule, [0], [-0.5]);
    }
    expect(rule.label).toBe('4 x recent');
  });

  test('decays by 1 - 1/delay per round, independently of the residual', () => {
    const accumulator = replicaOf(0);
    const rule = new PlainRule('recent', accumulator);
    const conditions = { ...likely, members: 1, delayRounds: 4 };
    rule.beginRound(conditions);
    step(rule, 1);
    expect(weightsOf(rule)).toEqual([-1]);
    rule.beginRound(conditions);
    expect(weightsOf(rule)).toEqual([-0.75]);
    rule.beginRound({ ...conditions, delayRounds: 2 });
    expect(weightsOf(rule)).toEqual([-0.375]);
    expect([...accumulator.residual]).toEqual([-1]);
  });

  test('subtracts published updates, sparse or dense', () => {
    const accumulator = replicaOf(0, 0);
    const rule = new PlainRule('recent', accumulator);
    rule.beginRound({ ...likely, members: 2 });
    step(rule, 1, 1);
    publish(accumulator, rule, [1], [-0.75]);
    expect(weightsOf(rule)).toEqual([-2, -0.75 - 2 * 0.25]);
    const dense = { positions: null, offset: 0, values: Int32Array.of(-1 / unit, -0.25 / unit) };
    accumulator.publish(dense);
    rule.published(dense);
    expect(weightsOf(rule)).toEqual([-1, -1]);
  });
});

describe('auto', () => {
  test.each<[string, Partial<LookaheadConditions>]>([
    ['2 x residual', {}],
    ['2.83 x residual', { members: 8 }],
    ['9 x recent', { members: 9 }],
    ['4 x residual', { delayRounds: 16 }],
    ['4 x recent', { delayRounds: 16.1 }],
    ['2 x residual', { labelSkew: 0.24 }],
    ['4 x recent', { labelSkew: 0.25 }],
  ])('is %s at %o', (chosen, conditions) => {
    const accumulator = replicaOf(0);
    const rule = new PlainRule('auto', accumulator);
    rule.beginRound({ ...likely, ...conditions });
    expect(rule.label).toBe(`auto: ${chosen}`);
    expect(rule.masksMomentum).toBe(chosen.endsWith('residual'));
    step(rule, 1);
    expect(weightsOf(rule)[0]).toBeCloseTo(-Number.parseFloat(chosen), 2);
  });

  test('switches form with the conditions, and resets its state on a switch', () => {
    const accumulator = replicaOf(0);
    const rule = new PlainRule('auto', accumulator);
    rule.beginRound(likely);
    step(rule, 1);
    rule.beginRound({ ...likely, members: 20, delayRounds: 3 });
    expect(weightsOf(rule)).toEqual([0]);
    step(rule, 1);
    publish(accumulator, rule, [0], [-1]);
    expect(weightsOf(rule)).toEqual([-1]);
    rule.beginRound(likely);
    expect(weightsOf(rule)).toEqual([-1 - 2 * 1]);
  });
});
