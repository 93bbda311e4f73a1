import { denseFp32Codec } from '../../src/codecs/dense.ts';
import { addInUnits } from '../../src/sum/delta.ts';
import type { CodedDelta } from '../accumulator/update-frames.ts';
import { addInRange } from './collective.ts';
import type { OuterStep } from './coordinator.ts';
import type { PlannedPart } from './strategy.ts';

/**
 * Keeps an outer optimizer going without a collective: the peer applies it to its own update, as if all `peers` had sent
 * the same. If the optimizer is linear, as DiLoCo's is, the peers' results add up to its step for their summed updates.
 *
 * Returns what to publish. It takes the place of `own` in the residual, so that error feedback is unaffected.
 */
export function ownOuterStep(step: OuterStep, own: CodedDelta, part: PlannedPart, peers: number): CodedDelta {
  const { accumulator, config, range } = part;
  const { unit } = accumulator;
  const values = addInRange(new Int32Array(range.high - range.low), own.delta, range);
  step(values, range, peers);
  const change = new Float32Array(accumulator.size);
  addInUnits(change, { positions: null, offset: range.low, values }, unit);
  const coded = denseFp32Codec.encode(change, null, { layout: config.layout, range, unit });
  addInUnits(change, own.delta, -unit);
  accumulator.accumulate(change, 1);
  return { code: denseFp32Codec.id, ...coded };
}
