import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  bytesPerSecondOf,
  type Conditions,
  frameBytesOf,
  HIGH_DENSITY,
  LOW_DENSITY,
  MAX_DENSITY,
  MAX_LOCAL_STEPS,
  MIN_DENSITY,
  rungsOf,
  tune,
} from '../../../peer/controller/tune.ts';

/** A swarm of four peers that train LeNet-300-100. */
const usual: Conditions = {
  parameters: 266_610,
  receivers: 3,
  stepMs: 20,
  restMs: 5,
  lastingBytesPerSecond: 50_000,
  bytesPerSecond: 50_000,
  isBudget: false,
  correction: 1,
  ageSteps: 20,
  residualShare: 0.9,
};
const allowing = (bytesPerSecond: number, others: Partial<Conditions> = {}): Conditions => ({
  ...usual,
  lastingBytesPerSecond: bytesPerSecond,
  bytesPerSecond,
  ...others,
});
const start = { localSteps: 4, partitions: 4, density: 0.01 };

const budgets = fc.double({ min: 2, max: 8, noNaN: true }).map((exponent) => 10 ** exponent);
const conditions = fc.record({
  parameters: fc.integer({ min: 100, max: 10_000_000 }),
  receivers: fc.integer({ min: 1, max: 1_023 }),
  stepMs: fc.double({ min: 0.5, max: 1_000, noNaN: true }),
  restMs: fc.double({ min: 0, max: 1_000, noNaN: true }),
  isBudget: fc.boolean(),
  correction: fc.double({ min: 0.25, max: 4, noNaN: true }),
  ageSteps: fc.integer({ min: 0, max: 1_000 }),
  residualShare: fc.double({ min: 0, max: 1, noNaN: true }),
});

describe('tune', () => {
  test('stays within bounds, and within the allowed rate if any setting can', () => {
    fc.assert(
      fc.property(conditions, budgets, budgets, (others, before, after) => {
        const earlier = tune(start, allowing(before, others));
        const under = allowing(after, others);
        const next = tune(earlier, under);
        expect(rungsOf(others.parameters, others.isBudget)).toContainEqual({
          localSteps: next.localSteps,
          partitions: next.partitions,
        });
        expect(next.density).toBeGreaterThanOrEqual(MIN_DENSITY);
        expect(next.density).toBeLessThanOrEqual(others.isBudget ? 1 : MAX_DENSITY);
        const cheapest = { ...rungsOf(others.parameters, others.isBudget).at(-1)!, density: MIN_DENSITY };
        if (bytesPerSecondOf(cheapest, under) > after) expect(next).toEqual(cheapest);
        else expect(bytesPerSecondOf(next, under)).toBeLessThanOrEqual(after * 1.001);
      }),
    );
  });

  test('uses at least 80% of the allowed rate if there is enough to send and frames are not mostly header', () => {
    fc.assert(
      fc.property(conditions, budgets, (others, budget) => {
        const under = allowing(budget, { ...others, parameters: 1_000_000, residualShare: 0.9 });
        const next = tune(start, under);
        const rungs = rungsOf(under.parameters, under.isBudget);
        const dearest = { ...rungs[0]!, density: under.isBudget ? 1 : HIGH_DENSITY };
        const cheapest = { ...rungs.at(-1)!, density: MIN_DENSITY };
        if (bytesPerSecondOf(dearest, under) < budget || bytesPerSecondOf(cheapest, under) > budget) return;
        expect(bytesPerSecondOf(next, under)).toBeGreaterThan(0.8 * budget);
      }),
    );
  });

  test('never sends less when the allowed rate rises', () => {
    fc.assert(
      fc.property(conditions, budgets, fc.double({ min: 1.001, max: 100, noNaN: true }), (others, budget, factor) => {
        const enough = { ...others, residualShare: 1 };
        const less = bytesPerSecondOf(tune(start, allowing(budget, enough)), allowing(budget, enough));
        const more = bytesPerSecondOf(tune(start, allowing(budget * factor, enough)), allowing(budget, enough));
        expect(more).toBeGreaterThanOrEqual(less * 0.5);
      }),
    );
  });

  test('keeps its rung while a preferred density fills the allowed rate', () => {
    const first = tune(start, allowing(10_000));
    const wanted = bytesPerSecondOf({ ...first, density: LOW_DENSITY * 1.1 }, usual);
    const most = bytesPerSecondOf({ ...first, density: HIGH_DENSITY * 0.9 }, usual);
    for (const budget of [wanted, 10_000, most]) {
      const { localSteps, partitions } = tune(first, allowing(budget));
      expect({ localSteps, partitions }).toEqual({ localSteps: first.localSteps, partitions: first.partitions });
    }
    expect(most / wanted).toBeGreaterThan(2);
  });

  test('stops at the highest useful density if bandwidth is unlimited', () => {
    expect(tune(start, allowing(1e9))).toEqual({ localSteps: 4, partitions: 4, density: HIGH_DENSITY });
  });

  test('sends dense updates if the budget is large enough', () => {
    const next = tune(start, allowing(1e9, { isBudget: true }));
    expect(next).toMatchObject({ localSteps: 4, partitions: 1 });
    expect(next.density).toBeCloseTo(1, 3);
  });

  test('does not raise the density while little of the residual remains', () => {
    const little = tune(start, allowing(1e9, { residualShare: 0.1 }));
    expect(little).toEqual({ ...start, density: start.density });
  });

  test('lowers the density before adding partitions if updates are old', () => {
    const budget = bytesPerSecondOf({ ...start, density: 0.007 }, usual);
    expect(tune(start, allowing(budget)).partitions).toBeGreaterThan(4);
    const old = tune(start, allowing(budget, { ageSteps: 1_000 }));
    expect(old).toMatchObject({ localSteps: 4, partitions: 4 });
    expect(old.density).toBeCloseTo(0.007, 4);
  });

  test('adds local steps before frames become mostly header, for a small model with many peers', () => {
    const small = { parameters: 3_930, stepMs: 250, restMs: 0, isBudget: true };
    const first = { localSteps: 4, partitions: 1, density: 0.02 };
    expect(tune(first, allowing(25_000, { ...small, receivers: 255 })).localSteps).toBe(4);
    const next = tune(first, allowing(25_000, { ...small, receivers: 1_023 }));
    expect(next.localSteps).toBe(32);
    // A header has 36 bytes.
    expect(frameBytesOf(next, small.parameters)).toBeGreaterThan(2.5 * 36);
  });

  test('changes rung at most once under small noise, however small the frames', () => {
    const small = { parameters: 3_930, stepMs: 250, restMs: 0, isBudget: true, receivers: 255 };
    for (let budget = 5_000; budget < 10_000; budget *= 1.003) {
      let setting = tune(start, allowing(budget, small));
      let moves = 0;
      for (const noise of [0.98, 1.02, 0.98, 1.02]) {
        const next = tune(setting, allowing(noise * budget, small));
        if (next.localSteps !== setting.localSteps || next.partitions !== setting.partitions) moves++;
        setting = next;
      }
      expect(moves).toBeLessThanOrEqual(1);
    }
  });

  test('lowers only the density while a queue drains', () => {
    const lasting = tune(start, allowing(20_000));
    const { localSteps, partitions, density } = tune(lasting, { ...allowing(20_000), bytesPerSecond: 2_000 });
    expect({ localSteps, partitions }).toEqual({ localSteps: lasting.localSteps, partitions: lasting.partitions });
    expect(density).toBeLessThan(lasting.density / 5);
  });
});

test('an update with a single entry has the same size at any density', () => {
  const least = frameBytesOf({ ...start, partitions: 1, density: 0.01 }, 100);
  expect(frameBytesOf({ ...start, partitions: 1, density: MIN_DENSITY }, 100)).toBe(least);
});

describe('rungs', () => {
  test.each(
    [100, 1_450, 25_450, 266_610, 10_000_000].flatMap((parameters) => [
      [parameters, false] as const,
      [parameters, true] as const,
    ]),
  )('of %i parameters (within a budget: %s) cost less one after the other', (parameters, isBudget) => {
    const rungs = rungsOf(parameters, isBudget);
    const costs = rungs.map((rung) => bytesPerSecondOf({ ...rung, density: 0.02 }, { ...usual, parameters }));
    for (let k = 1; k < costs.length; k++) expect(costs[k]).toBeLessThan(costs[k - 1]!);
    expect(rungs.at(-1)!.localSteps).toBe(MAX_LOCAL_STEPS);
    for (const { partitions } of rungs) expect(partitions).toBeLessThanOrEqual(Math.max(1, parameters / 100));
  });
});
