import type { LearnerSetup } from '../../peer/learner/learner.ts';
import { LearnerRunner } from '../../peer/learner/learner-runner.ts';
import { writeFloats } from '../../src/kernels/elementwise.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import type { Clock } from '../../src/system/clock.ts';

/** The first steps are not measured, because they include compilation. */
const WARM_UP_STEPS = 10;
const MEASURED_STEPS = 30;
/** For a slow model, measuring stops after this time, once at least `FEWEST_STEPS` steps were timed. */
const LONG_MS = 2000;
const FEWEST_STEPS = 3;

/** Returns the median time of an optimizer step, as the first peer of a real run would report it. */
export async function measureStepMs(setup: LearnerSetup, clock: Clock): Promise<number> {
  const runner = new LearnerRunner(setup, clock, 0);
  const values = new Float32Array(setup.start.length);
  writeFloats(values, setup.start, fixedPointUnit(setup.config.exchange.latticeBits));
  const round = { steps: 1, swarmSamples: 0, scale: 1 / setup.config.peers, added: [] };
  const times: number[] = [];
  const beganMs = clock.nowMs();
  for (let step = 0; times.length < MEASURED_STEPS; step++) {
    const isLong = clock.nowMs() - beganMs > LONG_MS;
    if (isLong && times.length >= FEWEST_STEPS) break;
    const replaced = step === 0 ? { offset: 0, values } : null;
    const { tookMs } = await runner.train({ ...round, replaced, shared: null, correction: null, synced: null });
    if (step >= WARM_UP_STEPS || (isLong && step > 0)) times.push(tookMs);
  }
  return times.sort((a, b) => a - b)[times.length >> 1]!;
}
