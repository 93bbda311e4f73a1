import { expect, test } from 'vitest';
import type { RoundPlan } from '../../../peer/planner/round-plan.ts';
import { planStream } from '../../../peer/planner/stream-plan.ts';
import type { StreamConditions } from '../../../peer/planner/time-to-result.ts';

/** Plans a round for one of four peers, with a budget in bits per parameter and step. */
function planAt(parameters: number, bits: number, more: Partial<StreamConditions> = {}, last: RoundPlan | null = null) {
  const link = { latencyMs: 0, bytesPerMs: Number.POSITIVE_INFINITY, maxRoundBytes: Number.POSITIVE_INFINITY };
  const costs = { stepMs: 100, fixedMs: 0, mayWait: false };
  const budget = (10 * bits * parameters) / 8;
  const run = { streaming: 'always', takenSteps: 1000 } as const;
  return planStream({ parameters, receivers: 3, link, budget, logBytes: 2 ** 34, ...run, ...costs, ...more }, last);
}

const costs = (encodingMs: number, copyMs = 0) => ({
  streamCosts: { encodingMs, copyMs },
});

test.each([4, 0.05, 0.005])('at %f bits, a large model streams after every step and within its budget', (bits) => {
  const { steps, rate, passRounds } = planAt(1e9, bits);
  expect(steps).toBe(1);
  expect(passRounds).toBeGreaterThanOrEqual(8);
  expect(3 * rate).toBeLessThan(bits);
});

test('with fewer bits, a pass outgrows the number of partitions, but updates are still collected after every step', () => {
  expect(planAt(1e9, 0.002)).toMatchObject({ steps: 2, collectSteps: 1 });
});

test('a round that is long only to save headers still collects after every step', () => {
  expect(planAt(230_000, 0.015)).toMatchObject({ steps: 8, collectSteps: 1 });
});

test('a round that is long because syncs are slow collects only once', () => {
  expect(planAt(1e9, 0.05, { fixedMs: 30 })).toMatchObject({ steps: 2, collectSteps: 2 });
});

test('more bandwidth never lengthens a pass, and ends in a sync per step with two bits per entry', () => {
  const plans = [0.015, 0.05, 0.35, 2, 100].map((bits) => planAt(4e6, bits, { streaming: 'auto' }));
  const passes = plans.map(({ steps, passRounds }) => steps * passRounds);
  expect(passes).toEqual(passes.toSorted((a, b) => b - a));
  expect(plans.at(-1)).toMatchObject({ steps: 1, passRounds: 8, rate: 2 / 8 });
});

test('a small model is synced whole after each step, with a dense code', () => {
  expect(planAt(1e4, 100, { streaming: 'never' })).toMatchObject({ steps: 1, passRounds: 1, rate: 8.125 });
});

test('a run begins with shorter passes', () => {
  expect(planAt(1e8, 0.05, { takenSteps: 0 }).passRounds).toBeLessThan(planAt(1e8, 0.05).passRounds);
});

test('slow syncs do not lengthen the rounds of non-IID shards', () => {
  expect(planAt(1e8, 4, { fixedMs: 12, isSkewed: true })).toMatchObject({ collectSteps: 1 });
});

test('slow coding makes passes longer and updates sparser', () => {
  const [free, slow] = [planAt(1e8, 4), planAt(1e8, 4, costs(600))];
  expect(slow.passRounds * slow.steps).toBeGreaterThan(free.passRounds * free.steps);
  expect(slow.passRounds * slow.rate).toBeLessThan(free.passRounds * free.rate);
});

test('on an accelerator, coding may take more of the processor', () => {
  const [onProcessor, onAccelerator] = [false, true].map((isAccelerated) =>
    planAt(1e8, 4, { ...costs(50, 200), isAccelerated }),
  );
  expect(onAccelerator!.rate).toBeGreaterThan(onProcessor!.rate);
});

test('a sidecar that cannot move the model fast enough takes longer passes, and is named as the limit', () => {
  const planOf = (copyMs: number) => planAt(1e8, 4, { ...costs(0, copyMs), isAccelerated: true });
  const [fast, slow] = [planOf(500), planOf(3600)];
  expect([fast.steps * fast.passRounds, fast.slowdowns!.sidecar]).toEqual([8, 1]);
  expect(slow).toMatchObject({ steps: 1, passRounds: 64 });
  expect(slow.slowdowns!.sidecar).toBeGreaterThan(1.5);
});

test.each([
  ['early in a run', { takenSteps: 40 }],
  ['with non-IID shards', { isSkewed: true }],
])('slow coding leaves updates dense %s', (_, conditions) => {
  const { rate, passRounds } = planAt(1e8, 4, { ...costs(600), ...conditions });
  expect(rate * passRounds).toBeCloseTo(1.25);
});

test('sixteen peers receive as many bits in a pass as four', () => {
  for (const receivers of [3, 15]) {
    const { rate, passRounds } = planAt(1e8, 100, { receivers });
    expect(receivers * rate * passRounds).toBeCloseTo(6);
  }
});

test('with non-IID shards, fast and slow sidecars have the same pass', () => {
  for (const copyMs of [0, 600, 6000])
    expect(planAt(1e8, 4, { ...costs(600, copyMs), isSkewed: true })).toMatchObject({ steps: 1, passRounds: 8 });
});

const passOf = (more: Partial<StreamConditions>) => {
  const { steps, passRounds } = planAt(1e8, 4, { ...costs(100, 1000), ...more });
  return steps * passRounds;
};

test('the length of a run decides its passes if it is known, and the steps so far otherwise', () => {
  expect(passOf({ takenSteps: 10 })).toBeLessThan(passOf({ takenSteps: 5000 }));
  expect(passOf({ takenSteps: 10, maxSteps: 10_000 })).toBe(passOf({ takenSteps: 5000 }));
  expect(passOf({ takenSteps: 39, maxSteps: 40 })).toBe(passOf({ takenSteps: 0, maxSteps: 40 }));
});

test('two peers spend less time on syncs than four, because they have less to gain', () => {
  expect(passOf({ ...costs(0, 1000), receivers: 1 })).toBeGreaterThan(passOf(costs(0, 1000)));
});

test('a pause of a fifth of the time is accepted if a longer pass would cost more', () => {
  expect(planAt(1e8, 4, { fixedMs: 40, takenSteps: 50 }).steps).toBeLessThanOrEqual(2);
});

test('however slow the sidecar is, a short run on the CPU has several passes', () => {
  expect(passOf({ ...costs(600, 60_000), maxSteps: 400 })).toBe(32);
  expect(passOf({ ...costs(600, 60_000), maxSteps: 40_000 })).toBeGreaterThan(100);
});

test('the dense first updates of a run do not count toward its expected slowdown', () => {
  const slowdownAt = (takenSteps: number) => planAt(1e8, 4, { ...costs(100, 300), takenSteps }).slowdowns!.sidecar;
  expect(slowdownAt(10)).toBe(slowdownAt(200));
});

test.each([500, 3000, 6000])('an accelerator takes finer partitions before it skips steps (%i ms)', (copyMs) => {
  const { steps, passRounds } = planAt(1e8, 4, { ...costs(0, copyMs), isAccelerated: true, receivers: 1 });
  expect(steps === 1 || passRounds > 32).toBe(true);
});

test.each([230_000, 124e6])('more peers on the same uplinks do not lengthen a pass over %i parameters', (size) => {
  const passes = [3, 7, 15].map((receivers) => {
    const { steps, passRounds } = planAt(size, 0.05, { receivers, streaming: 'auto' });
    return steps * passRounds;
  });
  expect(passes).toEqual(passes.toSorted((a, b) => b - a));
  expect(passes.at(-1)).toBe(8);
});

test.each([
  ['non-IID shards', { isSkewed: true }],
  ['a short run', { maxSteps: 50 }],
])('costly coding does not make the updates of %s sparse', (_, run) => {
  const entryRateOf = (more: Partial<StreamConditions>) => {
    const { rate, passRounds } = planAt(1e8, 4, { ...costs(3000), ...more });
    return rate * passRounds;
  };
  expect(entryRateOf({})).toBeLessThan(1);
  expect(entryRateOf(run)).toBeGreaterThanOrEqual(1.25);
});

test('a budget that wavers around the point where two plans are equally good does not repartition the model', () => {
  const budgets = Array.from({ length: 200 }, (_, index) => 0.02 * 1.01 ** index);
  const edge = budgets.findIndex((bits) => planAt(1e8, bits).passRounds !== planAt(1e8, budgets[0]!).passRounds);
  const last = planAt(1e8, budgets[edge - 1]!);
  expect(planAt(1e8, budgets[edge]!, {}, last).passRounds).toBe(last.passRounds);
});
