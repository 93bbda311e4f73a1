import { expect, test } from 'vitest';
import type { PlanningConditions } from '../../../peer/planner/round-plan.ts';
import { StreamChoice } from '../../../peer/planner/stream-plan.ts';

/** Plans a round for one of four peers, with a budget in bits per parameter and step. */
function planAt(parameters: number, bits: number, more: Partial<PlanningConditions> = {}) {
  const link = { latencyMs: 0, bytesPerMs: Number.POSITIVE_INFINITY, maxRoundBytes: Number.POSITIVE_INFINITY };
  const costs = { stepMs: 100, fixedMs: 0, denseCodingMs: 0, isCodingBlocking: false, mayWait: false };
  const budget = (10 * bits * parameters) / 8;
  return new StreamChoice('always').plan(
    { parameters, receivers: 3, link, budget, logBytes: 2 ** 30, ...costs, ...more },
    1000,
  );
}

const costs = (encodingMs: number, copyMs = 0, receivingShare = 0) => ({
  streamCosts: { encodingMs, copyMs, receivingShare },
});

test.each([4, 0.05, 0.002])('at %f bits, a large model streams after every step and within its budget', (bits) => {
  const { steps, rate, passRounds } = planAt(1e9, bits);
  expect(steps).toBe(1);
  expect(passRounds).toBeGreaterThanOrEqual(12);
  expect(3 * rate).toBeLessThan(bits);
});

test('a round that is long only to save headers still collects after every step', () => {
  expect(planAt(230_000, 0.015)).toMatchObject({ steps: 8, collectSteps: 1 });
});

test('a round that is long because syncs are slow collects only once', () => {
  expect(planAt(1e9, 0.05, { fixedMs: 30 })).toMatchObject({ steps: 4, collectSteps: 4 });
});

test('slow coding neither thins out nor lengthens the passes of non-IID shards', () => {
  expect(planAt(1e8, 4, { fixedMs: 30, ...costs(6000), isSkewed: true })).toEqual(planAt(1e8, 4));
});

test('a fast link gets denser updates, unless coding them would take long', () => {
  const rateOf = (encodingMs: number) => {
    const { rate, passRounds } = planAt(1e8, 4, costs(encodingMs));
    return [passRounds, rate * passRounds];
  };
  expect(rateOf(0)).toEqual([12, 1.25]);
  expect(rateOf(200)).toEqual([12, expect.closeTo(0.16, 1)]);
  expect(rateOf(6000)).toEqual([expect.toSatisfy((rounds) => rounds > 12), expect.toSatisfy((rate) => rate > 0.2)]);
});

test('on an accelerator, coding may take more of the processor', () => {
  const [onProcessor, onAccelerator] = [false, true].map((isAccelerated) =>
    planAt(1e8, 4, { ...costs(50, 200), isAccelerated }),
  );
  expect(onAccelerator!.passRounds).toBe(onProcessor!.passRounds);
  expect(onAccelerator!.rate).toBeGreaterThan(2 * onProcessor!.rate);
});

test('a sidecar that cannot move the model fast enough takes longer passes, and is named as the limit', () => {
  expect(planAt(1e8, 4, costs(0, 600))).toMatchObject({ steps: 1, passRounds: 12, isSidecarBound: false });
  expect(planAt(1e8, 4, costs(0, 3000))).toMatchObject({ steps: 1, passRounds: 40, isSidecarBound: true });
  // Smaller partitions would not help a small model.
  expect(planAt(4e6, 4, costs(0, 3000))).toMatchObject({ steps: 8, passRounds: 8, isSidecarBound: true });
});

test('a flood of received updates at most doubles a pass', () => {
  expect([0, 0.25, 5].map((share) => planAt(1e8, 4, costs(0, 1500, share)).passRounds)).toEqual([20, 30, 40]);
});
