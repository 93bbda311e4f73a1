import { forEachRun, scaleGroups } from '../../../compression/named/geometry.ts';
import { largestInteger } from '../../../compression/quantizers/group-wise.ts';
import { type Groups, measureGroups } from '../../../kernels/levels.ts';
import { type FloatType, fromFloats, toFloats, wordsOf } from './floats.ts';
import type { BlockShape } from './header.ts';

/** A block on an integer grid. Each weight is its integer times its group's scale, rounded to the block's type. */
export interface ScaledIntegers {
  readonly integers: Int8Array;
  /** Values of bfloat16. */
  readonly scales: Float32Array;
}

/** A 16-bit weight has been rounded, so the scale that it implies may be a neighbor of the true one. */
const SCALE_OFFSETS = [0, 1, -1];

export function dequantize({ integers, scales }: ScaledIntegers, block: BlockShape): Uint8Array {
  const values = new Float32Array(integers.length);
  forEachRun(groupsOf(block), values.length, (low, high, start, step) => {
    for (let i = low, group = start; i < high; i++, group += step) values[i] = integers[i]! * scales[group]!;
  });
  return fromFloats(values, block.dtype as FloatType);
}

/** Recovers the integers and scales of a block. Returns null unless they give back the same bits. */
export function recoverIntegers(bytes: Uint8Array, block: BlockShape): ScaledIntegers | null {
  const dtype = block.dtype as FloatType;
  const groups = groupsOf(block);
  const limit = largestInteger(block.grid!.bits);
  const [values, words] = [toFloats(bytes, dtype), wordsOf(bytes, dtype)];
  const largest = new Float32Array(values.length / groups.size);
  measureGroups(values, 0, groups, largest);
  const implied = wordsOf(
    fromFloats(
      largest.map((each) => each / limit),
      'BF16',
    ),
    'BF16',
  );
  const result = { integers: new Int8Array(values.length), scales: new Float32Array(largest.length) };
  let isOpen = new Uint8Array(largest.length).fill(1);
  for (const offset of SCALE_OFFSETS) {
    const candidates = toFloats(new Uint8Array(Uint16Array.from(implied, (each) => each + offset).buffer), 'BF16');
    for (let group = 0; group < isOpen.length; group++) if (isOpen[group]) result.scales[group] = candidates[group]!;
    if (!result.scales.every((scale) => scale >= 0 && Number.isFinite(scale))) return null;
    forEachRun(groups, values.length, (low, high, start, step) => {
      for (let i = low, group = start; i < high; i++, group += step) {
        if (isOpen[group] === 0) continue;
        const nearest = Math.floor(values[i]! / result.scales[group]! + 0.5) | 0;
        result.integers[i] = Math.max(-limit, Math.min(limit, nearest));
      }
    });
    const restored = wordsOf(dequantize(result, block), dtype);
    isOpen = new Uint8Array(largest.length);
    forEachRun(groups, values.length, (low, high, start, step) => {
      for (let i = low, group = start; i < high; i++, group += step) if (restored[i] !== words[i]) isOpen[group] = 1;
    });
    if (!isOpen.includes(1)) return result;
  }
  return null;
}

function groupsOf(block: BlockShape): Groups {
  return scaleGroups(block, block.grid!.groupSize);
}
