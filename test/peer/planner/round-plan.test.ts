import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { PlanningConditions } from '../../../peer/planner/round-plan.ts';
import { planStream } from '../../../peer/planner/stream-plan.ts';
import { MIN_DENSE_RATE } from '../../../src/codecs/rate-encoder.ts';
import { BYTES_PER_MBIT } from '../../../src/support/units.ts';

const PARAMETERS = 100_000;
const RECEIVERS = 3;
const STEP_MS = 100;

/** Plans a round for one of four peers with this uplink. */
function planOn(mbits: number, latencyMs = 1, more: Partial<PlanningConditions> = {}) {
  const bytesPerMs = (BYTES_PER_MBIT * mbits) / 1000 / RECEIVERS;
  const plan = planStream({
    streaming: 'auto',
    takenSteps: 200,
    parameters: PARAMETERS,
    receivers: RECEIVERS,
    link: { latencyMs, bytesPerMs, maxRoundBytes: Number.POSITIVE_INFINITY },
    budget: null,
    logBytes: 2 ** 30,
    stepMs: STEP_MS,
    fixedMs: 0,
    mayWait: true,
    ...more,
  });
  const bytes = (plan.rate * PARAMETERS) / 8;
  return { ...plan, bytes, bytesPerSecond: (1000 * RECEIVERS * bytes) / (plan.steps * STEP_MS) };
}

test('on a slow link, a peer sends few entries after several steps and does not wait', () => {
  const { steps, rate, waits } = planOn(0.05);
  expect(steps).toBeGreaterThan(1);
  expect(rate).toBeLessThan(MIN_DENSE_RATE);
  expect(waits).toBe(false);
});

test('with high latency, a peer takes more steps and does not wait', () => {
  const { steps, waits } = planOn(1000, 1000);
  expect(steps).toBeGreaterThan(1);
  expect(waits).toBe(false);
});

test('a round is no larger than the measurements justify', () => {
  const link = { latencyMs: 0, bytesPerMs: Number.POSITIVE_INFINITY, maxRoundBytes: 1000 };
  expect(planOn(1000, 0, { link }).bytes).toBeLessThanOrEqual(1000);
});

test('every plan sends something, and stays below the link and the budget', async () => {
  const mbits = fc.double({ min: 0.01, max: 10_000, noNaN: true });
  const budgets = fc.option(fc.integer({ min: 100, max: 1e7 }));
  await fc.assert(
    fc.property(mbits, fc.nat(2000), budgets, (mbits, latencyMs, budget) => {
      const { bytesPerSecond } = planOn(mbits, latencyMs, { budget });
      expect(bytesPerSecond).toBeGreaterThan(0);
      expect(bytesPerSecond).toBeLessThan(Math.min(BYTES_PER_MBIT * mbits, budget ?? Number.POSITIVE_INFINITY));
    }),
  );
});

test('an outage, which looks like a very slow link, does not make a round last a minute', () => {
  expect(planOn(0.0001, 1, { stepMs: 1000 }).steps).toBe(8);
});
