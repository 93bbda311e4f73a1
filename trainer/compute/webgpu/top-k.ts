import { type Tensor, tensor1d } from '@tensorflow/tfjs-core';
import type { Range } from '../../../src/sum/delta.ts';
import { run } from './program.ts';

/** Number of histogram bins in the radix select (one per byte value), and the workgroup size. */
const BYTE = 256;
/** Number of entries that each thread adds to the histogram. */
const ENTRIES_EACH = 16;

/** Shared WGSL code. The bits of a float's magnitude, read as an integer, sort in the same order as the magnitude. */
const COMMON = `
  fn magnitude(at: i32) -> i32 { return bitcast<i32>(entries[at]) & 0x7fffffff; }
`;
const CHOSEN = `${COMMON}
  fn isChosen(at: i32) -> bool { let bits = magnitude(at); return bits > 0 && bits >= least[0]; }
`;

/**
 * The packed format of a selection: one count per block, followed by each selected entry's offset and sign. Every field
 * is `bits` wide.
 */
interface PackedFormat {
  readonly low: number;
  readonly high: number;
  /** Number of entries per block, a power of two. */
  readonly width: number;
  readonly blocks: number;
  readonly bits: number;
  readonly wanted: number;
}

/** Sizes blocks to hold about eight selected entries. Larger blocks need wider offsets, smaller ones more counts. */
function packedFormat({ low, high }: Range, wanted: number): PackedFormat {
  const bits = Math.max(1, Math.min(20, Math.ceil(Math.log2((high - low) / wanted)) + 3));
  const width = 2 ** bits;
  return { low, high, width, blocks: Math.ceil((high - low) / width), bits: bits + 1, wanted };
}

/** The result of a top-k selection on the GPU. */
export interface Selected {
  /** The packed positions and signs. See `PackedFormat`. */
  readonly words: Tensor;
  /** The mean magnitude of the selected entries in each slot. */
  readonly means: Tensor;
}

/**
 * Top-k selection on the GPU: finds the `wanted` entries of largest magnitude in a range. Call it inside `tidy`.
 *
 * @param slots The subranges, one per tensor, for which to compute a mean magnitude.
 */
export function selectTopK(entries: Tensor, range: Range, wanted: number, slots: readonly Range[]): Selected {
  const least = kthMagnitude(entries, range, wanted);
  const layout = packedFormat(range, wanted);
  const { low, high, width, blocks, bits } = layout;
  const counts = run({
    name: 'count',
    inputs: { entries, least },
    settings: { low, high, width, blocks },
    threads: blocks,
    entries: blocks,
    code: `${CHOSEN}
      fn main(block: i32) {
        if (block >= uniforms.blocks) { return; }
        let start = uniforms.low + block * uniforms.width;
        var count = 0;
        for (var at = start; at < min(start + uniforms.width, uniforms.high); at++) { count += select(0, 1, isChosen(at)); }
        result[block] = count;
      }`,
  });
  const before = run({
    name: 'before',
    inputs: { counts },
    settings: { blocks },
    threads: BYTE,
    groupSize: BYTE,
    entries: blocks,
    code: `
      var<workgroup> sums: array<i32, ${BYTE}>;
      fn main(thread: i32) {
        let each = (uniforms.blocks + ${BYTE - 1}) / ${BYTE};
        let start = min(thread * each, uniforms.blocks);
        let to = min(start + each, uniforms.blocks);
        var sum = 0;
        for (var block = start; block < to; block++) { sum += counts[block]; }
        sums[thread] = sum;
        workgroupBarrier();
        sum = 0;
        for (var other = 0; other < thread; other++) { sum += sums[other]; }
        for (var block = start; block < to; block++) { result[block] = sum; sum += counts[block]; }
      }`,
  });
  const words = run({
    name: 'write',
    inputs: { entries, least, counts, before },
    settings: { low, high, width, blocks, bits, wanted },
    threads: blocks,
    entries: wordsOf(layout),
    isAtomic: true,
    code: `${CHOSEN}
      fn put(field: i32, value: u32) {
        let at = field * uniforms.bits;
        let shift = u32(at & 31);
        atomicOr(&result[at >> 5u], bitcast<i32>(value << shift));
        if (shift + u32(uniforms.bits) > 32u) { atomicOr(&result[(at >> 5u) + 1], bitcast<i32>(value >> (32u - shift))); }
      }
      fn main(block: i32) {
        if (block >= uniforms.blocks) { return; }
        let start = uniforms.low + block * uniforms.width;
        // Ties at the threshold can exceed the wanted count, so drop the last ones.
        let count = clamp(uniforms.wanted - before[block], 0, counts[block]);
        put(block, u32(count));
        var written = 0;
        for (var at = start; at < min(start + uniforms.width, uniforms.high) && written < count; at++) {
          if (!isChosen(at)) { continue; }
          put(uniforms.blocks + before[block] + written, (u32(at - start) << 1u) | select(0u, 1u, entries[at] < 0.0));
          written++;
        }
      }`,
  });
  const bounds = tensor1d(
    slots.flatMap((slot) => [slot.low, slot.high]),
    'int32',
  );
  const means = run({
    name: 'means',
    inputs: { entries, least, bounds },
    settings: { slots: slots.length },
    threads: slots.length * BYTE,
    groupSize: BYTE,
    entries: slots.length,
    dtype: 'float32',
    code: `${CHOSEN}
      var<workgroup> sums: array<vec2<f32>, ${BYTE}>;
      fn main(thread: i32) {
        let slot = thread / ${BYTE};
        let isSlot = slot < uniforms.slots;
        var sum = vec2<f32>(0.0, 0.0);
        if (isSlot) {
          for (var at = bounds[2 * slot] + thread % ${BYTE}; at < bounds[2 * slot + 1]; at += ${BYTE}) {
            if (isChosen(at)) { sum += vec2<f32>(abs(entries[at]), 1.0); }
          }
        }
        sums[thread % ${BYTE}] = sum;
        workgroupBarrier();
        if (!isSlot || thread % ${BYTE} != 0) { return; }
        for (var other = 1; other < ${BYTE}; other++) { sum += sums[other]; }
        result[slot] = sum.x / max(1.0, sum.y);
      }`,
  });
  return { words, means };
}

function wordsOf({ blocks, wanted, bits }: PackedFormat): number {
  return Math.ceil(((blocks + wanted) * bits) / 32);
}

/** Unpacks a selection, calling `take` with each position in ascending order and whether its entry is negative. */
export function readSelection(
  words: Int32Array,
  range: Range,
  wanted: number,
  take: (position: number, isNegative: boolean) => void,
): void {
  const { low, width, blocks, bits } = packedFormat(range, wanted);
  const field = (index: number) => {
    const at = index * bits;
    const word = at >>> 5;
    const shift = at & 31;
    const above = shift + bits > 32 ? words[word + 1]! << (32 - shift) : 0;
    return ((words[word]! >>> shift) | above) & (2 ** bits - 1);
  };
  for (let block = 0, next = blocks; block < blocks; block++) {
    for (const end = next + field(block); next < end; next++) {
      const entry = field(next);
      take(low + block * width + (entry >>> 1), (entry & 1) === 1);
    }
  }
}

/** Finds the `wanted`-th largest magnitude by radix select. Returns its bits and the number of ties to keep. */
function kthMagnitude(entries: Tensor, { low, high }: Range, wanted: number): Tensor {
  let least: Tensor = tensor1d([0, wanted], 'int32');
  for (const shift of [24, 16, 8, 0]) {
    const tally = run({
      name: 'tally',
      inputs: { entries, least },
      settings: { low, high, shift },
      threads: Math.ceil((high - low) / ENTRIES_EACH),
      groupSize: BYTE,
      entries: BYTE,
      isAtomic: true,
      code: `${COMMON}
        var<workgroup> tally: array<atomic<i32>, ${BYTE}>;
        fn main(thread: i32) {
          atomicStore(&tally[localIndex], 0);
          workgroupBarrier();
          let shift = u32(uniforms.shift);
          let start = uniforms.low + (thread / ${BYTE}) * ${BYTE * ENTRIES_EACH} + thread % ${BYTE};
          for (var k = 0; k < ${ENTRIES_EACH}; k++) {
            let at = start + k * ${BYTE};
            if (at >= uniforms.high) { break; }
            let byte = magnitude(at) >> shift;
            if (byte >> 8u == (least[0] >> shift) >> 8u) { atomicAdd(&tally[byte & 255], 1); }
          }
          workgroupBarrier();
          let count = atomicLoad(&tally[localIndex]);
          if (count > 0) { atomicAdd(&result[localIndex], count); }
        }`,
    });
    least = run({
      name: 'pick',
      inputs: { tally, least },
      settings: { shift },
      threads: 1,
      groupSize: 1,
      entries: 2,
      code: `
        fn main(index: i32) {
          var left = least[1];
          var byte = 255;
          while (byte > 0 && tally[byte] < left) { left -= tally[byte]; byte--; }
          result[0] = least[0] | (byte << u32(uniforms.shift));
          result[1] = left;
        }`,
    });
  }
  return least;
}
