import { expect, test } from 'vitest';
import { PlanCache } from '../../../peer/planner/plan-cache.ts';
import { planStream } from '../../../peer/planner/stream-plan.ts';
import type { StreamConditions } from '../../../peer/planner/time-to-result.ts';

const linkOf = (bytesPerMs: number) => ({ latencyMs: 20, bytesPerMs, maxRoundBytes: 1e6 });
const conditions: StreamConditions = {
  ...{ streaming: 'auto', parameters: 1e6, logBytes: 1e8, receivers: 3, copies: 3, budget: null, link: linkOf(100) },
  ...{ stepMs: 50, fixedMs: 0, mayWait: false, isSkewed: false, takenSteps: 10, maxSteps: 1000 },
};

test('a plan is reused until a measurement has drifted, or anything else has changed', () => {
  const cache = new PlanCache();
  const plan = cache.plan(conditions, null);
  expect(cache.plan({ ...conditions, takenSteps: 500, link: linkOf(100.6) }, plan)).toBe(plan);
  for (const change of [{ link: linkOf(101.2) }, { isSkewed: true }, { receivers: 0 }, { budget: 1e4 }]) {
    const changed = { ...conditions, ...change };
    expect(cache.plan(changed, plan)).toEqual(planStream(changed, plan));
  }
});
