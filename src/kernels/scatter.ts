/** Adds sparse updates to long vectors. The native kernels prefetch, and these loops add whatever those have left. */
import type { Entries } from './vectors.ts';
import { isNative, run, sliceOf } from './workspace.ts';

/** For fewer entries, the call would cost more than it saves. */
const MIN_NATIVE_ENTRIES = 256;

const usesKernel = (count: number) => count >= MIN_NATIVE_ENTRIES && isNative();

/** Computes `into[positions] += values` modulo 2^32, and reports each entry that wraps upward (1) or downward (-1). */
export function addIntegerEntries(
  into: Int32Array,
  positions: Uint32Array,
  values: Int32Array,
  onOverflow: (position: number, direction: number) => void,
): void {
  const count = values.length;
  let k = usesKernel(count)
    ? run('addIntegerEntries', [into], [sliceOf(positions, 0, count), values], count, into.length)
    : 0;
  for (; k < count; k++) {
    const at = positions[k]!;
    const before = into[at]!;
    const after = (before + values[k]!) | 0;
    into[at] = after;
    // The sum has overflowed if its sign differs from those of both terms.
    if (((before ^ after) & (values[k]! ^ after)) < 0) onOverflow(at, Math.sign(before));
  }
}

/** Computes `into[positions] += values * unit`. */
export function addScaledEntries(into: Float32Array, positions: Uint32Array, values: Int32Array, unit: number): void {
  const count = values.length;
  let k = usesKernel(count)
    ? run('addScaledEntries', [into], [sliceOf(positions, 0, count), values], count, into.length, unit)
    : 0;
  for (; k < count; k++) into[positions[k]!]! += values[k]! * unit;
}

/** Computes `values *= unit`, which is a power of two, and then `into[positions] += values`. */
export function scaleAndAddEntries(into: Float32Array, { positions, values }: Entries, unit: number): void {
  const count = positions.length;
  let k = usesKernel(count)
    ? run('scaleAndAddEntries', [into, sliceOf(values, 0, count)], [positions], count, into.length, unit)
    : 0;
  for (; k < count; k++) {
    values[k]! *= unit;
    into[positions[k]!]! += values[k]!;
  }
}
