import { seededRandom } from '../../../src/support/random.ts';
import type { Clock } from '../../../src/system/clock.ts';
import type { Compute } from '../../../trainer/compute/compute.ts';
import type { Dataset } from '../../../trainer/data/dataset.ts';
import { Minibatches } from '../../../trainer/data/sampling/minibatches.ts';

/** The first steps are not measured, because they include compilation. */
const WARM_UP_STEPS = 10;
const MEASURED_STEPS = 30;
/** For a slow model, measuring stops after this time, once at least `FEWEST_STEPS` steps were timed. */
const LONG_MS = 2000;
const FEWEST_STEPS = 3;

/** The median time of a gradient step on this machine. */
export async function measureStepMs(
  { compute, dataset, clock }: { compute: Compute; dataset: Dataset; clock: Clock },
  batch: number,
): Promise<number> {
  const everything = Uint32Array.from({ length: dataset.train.count }, (_, index) => index);
  const minibatches = new Minibatches(dataset, everything, batch, seededRandom('measure'));
  const parameters = new Float32Array(compute.layout.size);
  const gradient = new Float32Array(compute.layout.size);
  const times: number[] = [];
  const beganMs = clock.nowMs();
  for (let step = 0; times.length < MEASURED_STEPS; step++) {
    const startMs = clock.nowMs();
    const isLong = startMs - beganMs > LONG_MS;
    if (isLong && times.length >= FEWEST_STEPS) break;
    await compute.gradient(parameters, minibatches.next(), gradient);
    if (isLong || step >= WARM_UP_STEPS) times.push(clock.nowMs() - startMs);
  }
  return times.sort((a, b) => a - b)[times.length >> 1]!;
}
