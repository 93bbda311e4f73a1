import { setTimeout } from 'node:timers/promises';
import type { LoopTensor } from './loop-tensors.ts';
import { sampleOf } from './weight-sample.ts';

const INTERVAL_MS = 500;
/** One slow step can span two checks, and an edit one. */
const SUSPICIOUS_CHANGES = 4;

/**
 * Resolves to true if the weights keep changing before the loop has counted a step, and to false once `isOver` does. It
 * does not keep the process alive.
 */
export async function hasUncountedSteps(
  weights: readonly LoopTensor[],
  firstSample: readonly number[],
  isOver: () => boolean,
): Promise<boolean> {
  let last = firstSample;
  for (let changes = 0; changes < SUSPICIOUS_CHANGES;) {
    await setTimeout(INTERVAL_MS, undefined, { ref: false });
    if (isOver()) return false;
    const sample = await sampleOf(weights);
    if (sample.some((value, k) => !Object.is(value, last[k]))) changes++;
    last = sample;
  }
  return true;
}
