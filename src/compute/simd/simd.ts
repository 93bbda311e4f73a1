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

export function largestMagnitude(values: Int32Array): number {
  const { kernels, operands } = simd();
  let largest = 0;
  forEachTile(values.length, (low, count) => {
    largest = Math.max(largest, kernels['largestMagnitude']!(count, operands[0].load(values, low, count)) >>> 0);
  });
  return largest;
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

/** Like `weightedSum`, with the weight `oddWeight((first + i) ^ seed)` for entry `i`. See src/sum/fingerprint.ts. */
export function hashedSum(values: Int32Array, first: number, seed: number): number {
  const { kernels, operands } = simd();
  let sum = 0;
  forEachTile(values.length, (low, count) => {
    sum = (sum + kernels['hashedSum']!(count, operands[0].load(values, low, count), first + low, seed)) | 0;
  });
  return sum;
}

/** Like `hashedSum`, for entries at these positions, to each of which `shift` is added. */
export function hashedEntries(values: Int32Array, positions: Uint32Array, shift: number, seed: number): number {
  const { kernels, operands } = simd();
  const [a, b] = operands;
  let sum = 0;
  forEachTile(values.length, (low, count) => {
    const addresses = [a.load(values, low, count), b.load(positions, low, count)];
    sum = (sum + kernels['hashedEntries']!(count, ...addresses, shift, seed)) | 0;
  });
  return sum;
}

export interface WeightParts {
  readonly start: Float32Array;
  readonly sum: Int32Array;
  readonly residual: Float32Array;
  readonly lookahead: Float32Array;
}

/** Writes `start + sum * unit + lookahead * residual` to `weights`. */
export function nextWeights(
  weights: Float32Array,
  { start, sum, residual, lookahead }: WeightParts,
  unit: number,
): void {
  const { kernels, operands } = simd();
  const [a, b, c, d] = operands;
  forEachTile(weights.length, (low, count) => {
    const own = [c.load(residual, low, count), d.load(lookahead, low, count)];
    kernels['nextWeights']!(count, a.load(start, low, count), b.load(sum, low, count), ...own, unit);
    a.store(weights, low, count);
  });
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

/** Memory for the entries that `scan` finds. It grows, and a caller may reuse it by setting `length` to 0. */
export class FoundEntries {
  positions = new Uint32Array(TILE);
  values = new Float32Array(TILE);
  length = 0;

  /** Makes room for this many more. Views of the earlier ones stay valid. */
  reserve(count: number): void {
    const { positions, values } = this;
    if (this.length + count <= values.length) return;
    this.positions = new Uint32Array(2 * (this.length + count));
    this.values = new Float32Array(this.positions.length);
    this.positions.set(positions);
    this.values.set(values);
  }
}

/** Like `gather`, but appends the positions and the entries to `into`. Returns the sum of the squares of all values. */
export function scan(values: Float32Array, threshold: number, first: number, into: FoundEntries): number {
  const { kernels, operands } = simd();
  const [a, b, c] = operands;
  let energy = 0;
  forEachTile(values.length, (low, count) => {
    const found = kernels['scan']!(count, a.load(values, low, count), b.address, c.address, threshold, first + low);
    into.reserve(found);
    b.store(into.positions, into.length, found);
    c.store(into.values, into.length, found);
    into.length += found;
    energy += a.floats[0]!;
  });
  return energy;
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
