import { CARRY, MAX_CARRIES } from '../../../src/sum/carries.ts';
import type { Delta, Range } from '../../../src/sum/delta.ts';
import { isWithin, MAX_FIXED_POINT_VALUE, MAX_MAGNITUDE } from '../../../src/sum/fixed-point.ts';
import { type TensorLayout, tensorSlices } from '../../../src/sum/tensor-layout.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import { formatCount } from '../../../src/support/format.ts';
import type { Accumulator } from './accumulator.ts';

/** The furthest that a weight may move from its initial value. Beyond it, training has almost certainly diverged. */
const MAX_CHANGE = 2 ** 20;
/** Weights that have moved this far, in fixed-point units, are about to need a carry. */
const NEAR_CARRY = CARRY / 2 - MAX_MAGNITUDE;
/** A peer's own update may not push a weight beyond this. The headroom is for concurrent updates from other peers. */
const MAX_OWN_WEIGHT = (15 / 16) * MAX_FIXED_POINT_VALUE;

/** Whether an update has values so large that it may have left most of them in the residual. */
export function isClipped({ values }: Delta): boolean {
  return !isWithin(values, MAX_MAGNITUDE / 2);
}

/** Returns whether a peer's own update would push an entry of the shared sum too close to the fixed-point limit. */
export function overflows(accumulator: Accumulator, { positions, offset, values }: Delta): boolean {
  const sum = accumulator.sum.values;
  // A native scan rules out overflow for nearly every dense update, because its entries are bounded.
  const isFarFromLimit = () => isWithin(sum.subarray(offset, offset + values.length), MAX_OWN_WEIGHT - MAX_MAGNITUDE);
  if (positions === null && isFarFromLimit()) return false;
  for (let k = 0; k < values.length; k++) {
    const before = sum[offset + (positions === null ? k : positions[k]!)]!;
    const after = Math.abs(before + values[k]!);
    if (after > MAX_OWN_WEIGHT && after > Math.abs(before)) return true;
  }
  return false;
}

/** Throws TRAINING_DIVERGED if the shared sum could not hold a range of the residual. */
export function requireRoom({ sum, residual, unit }: Accumulator, layout: TensorLayout, range: Range): void {
  const carries = sum.carries!;
  // Half of the carries are left for the concurrent updates of other peers.
  let room = MAX_CARRIES / 2 - carries.size;
  for (const { tensor, low, high } of tensorSlices(layout, range)) {
    for (let i = low; i < high; i++) {
      const moved = sum.values[i]! + residual[i]! / unit;
      if (Math.abs(moved) < NEAR_CARRY && carries.size === 0) continue;
      const word = carries.get(i);
      const isTooFar = Math.abs(moved + word * CARRY) * unit > MAX_CHANGE;
      if (!isTooFar && (word !== 0 || Math.abs(moved) < NEAR_CARRY || room-- > 0)) continue;
      const problem = isTooFar
        ? `a weight has moved by more than ${formatCount(MAX_CHANGE)}`
        : `more than ${formatCount(MAX_CARRIES / 2)} weights have moved by more than ${NEAR_CARRY * unit}`;
      const hint = 'lower the learning rate, or normalize the targets';
      throw new MurmurError({
        code: 'TRAINING_DIVERGED',
        field: tensor.name,
        problem: `${problem} since the start`,
        hint,
      });
    }
  }
}
