import { forEachTile, simd, TILE } from './tiles.ts';

/** Computes `into += values` modulo 2^32. */
export function addTo(into: Int32Array, values: Int32Array): void {
  const { kernels, operands } = simd();
  const [a, b] = operands;
  forEachTile(Math.min(into.length, values.length), (low, count) => {
    kernels['addTo']!(count, a.load(into, low, count), b.load(values, low, count));
    a.store(into, low, count);
  });
}

/** Computes `into += values * unit` in double precision. */
export function addUnits(into: Float32Array, values: Int32Array, unit: number): void {
  const { kernels, operands } = simd();
  const [a, b] = operands;
  forEachTile(Math.min(into.length, values.length), (low, count) => {
    kernels['addUnits']!(count, a.load(into, low, count), b.load(values, low, count), unit);
    a.store(into, low, count);
  });
}

/** Returns the dot product of two integer vectors modulo 2^32. */
export function weightedSum(values: Int32Array, weights: Int32Array): number {
  const { kernels, operands } = simd();
  const [a, b] = operands;
  let sum = 0;
  forEachTile(Math.min(values.length, weights.length), (low, count) => {
    sum = (sum + kernels['weightedSum']!(count, a.load(values, low, count), b.load(weights, low, count))) | 0;
  });
  return sum;
}

/** Replaces `start` with `start + sum * unit`. Where the sum is 0, the bits stay as they are. */
export function sharedWeights(start: Float32Array, sum: Int32Array, unit: number): void {
  const { kernels, operands } = simd();
  const [a, b] = operands;
  forEachTile(start.length, (low, count) => {
    kernels['sharedWeights']!(count, a.load(start, low, count), b.load(sum, low, count), unit);
    a.store(start, low, count);
  });
}

/** Rounds float32 values in place to the nearest value of a 16-bit format, with ties to even, as PyTorch's casts do. */
export function roundTo(precision: 'bfloat16' | 'float16', values: Float32Array): void {
  const { kernels, operands } = simd();
  const kernel = kernels[precision === 'bfloat16' ? 'roundToBfloat16' : 'roundToFloat16']!;
  forEachTile(values.length, (low, count) => {
    kernel(count, operands[0].load(values, low, count));
    operands[0].store(values, low, count);
  });
}

/**
 * Writes `first + i` to `positions` for every entry `i` whose magnitude is at least `threshold`, which must be positive.
 * Returns their count.
 */
export function gather(values: Float32Array, threshold: number, first: number, positions: Uint32Array): number {
  const { kernels, operands } = simd();
  const [a, b] = operands;
  let total = 0;
  forEachTile(values.length, (low, count) => {
    const found = kernels['gather']!(count, a.load(values, low, count), b.address, threshold, first + low);
    b.store(positions, total, found);
    total += found;
  });
  return total;
}

/**
 * Quantizes `entries` block by block, and writes the blocks to `payload` and their decoded integers to `values`. Returns
 * the number of bytes written, or -1 if an entry is not finite.
 */
export function quantize(
  entries: Float32Array,
  { bits, unit }: { bits: number; unit: number },
  values: Int32Array,
  payload: Uint8Array,
): number {
  const { kernels, operands } = simd();
  const [a, b, c] = operands;
  let total = 0;
  for (let low = 0; low < entries.length; low += TILE) {
    const count = Math.min(TILE, entries.length - low);
    const written = kernels['quantize']!(count, a.load(entries, low, count), b.address, c.address, bits, unit);
    if (written < 0) return -1;
    b.store(values, low, count);
    payload.set(c.bytes.subarray(0, written), total);
    total += written;
  }
  return total;
}

/** The inverse of `quantize`. Returns the number of bytes read, or -1 if the payload is truncated or invalid. */
export function dequantize(payload: Uint8Array, bits: number, values: Int32Array): number {
  const { kernels, operands } = simd();
  const [a, b] = operands;
  let total = 0;
  for (let low = 0; low < values.length; low += TILE) {
    const count = Math.min(TILE, values.length - low);
    // A tile takes at most nine bits per entry.
    const piece = payload.subarray(total, total + (9 * TILE) / 8);
    b.bytes.set(piece);
    const read = kernels['dequantize']!(count, a.address, b.address, piece.length, bits);
    if (read < 0) return -1;
    a.store(values, low, count);
    total += read;
  }
  return total;
}
