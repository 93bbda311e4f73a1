import { denseInt32Codec } from '../../src/codecs/dense.ts';
import type { Delta, Range } from '../../src/sum/delta.ts';
import { bytesOfEntries } from '../../src/support/bytes.ts';
import type { CodedDelta } from '../accumulator/update-frames.ts';
import type { OuterOptimizer } from './coordinator.ts';
import { addInRange } from './round-sum.ts';

/**
 * Runs an outer optimizer without a group: the peer applies it to its own update, as if all `peers` had sent the same.
 * That is exact for one peer. If the optimizer is linear, as DiLoCo's is, the results of several peers add up to its step
 * for their summed updates. Returns what to publish.
 */
export function ownOuterStep(outer: OuterOptimizer, own: Delta, range: Range, peers: number): CodedDelta {
  const values = addInRange(new Int32Array(range.high - range.low), own, range);
  outer.step(values, range, peers);
  return {
    code: denseInt32Codec.id,
    encoded: { magnitudes: [], payload: bytesOfEntries(values) },
    delta: { positions: null, offset: range.low, values },
  };
}
