import type { SparseMatrix } from './sparse-matrix.ts';
import { allocate, isNative, resident, run, sliceOf, withWorkspace } from './workspace.ts';

/** The most weights of a matrix, and the most inputs and outputs of one image. Their copies then fit the workspace. */
export const MAX_SPARSE_WEIGHTS = 6 * 2 ** 20;
export const MAX_IMAGE_ENTRIES = 2 ** 21;

/** `SPARSE_SCRATCH` in sparse.c. */
const SCRATCH_ENTRIES = 256 * 32 + 176 + 24 * (1 + 176) * 32;
/** Their scratch memory takes over half of the workspace. */
const MAX_THREADS = 64;
/** A thread must get this many multiplications to be worth waking. */
const MIN_THREAD_COST = 2 ** 21;
/** Fewer rows than this take about as long. */
const MIN_ROWS = 8;
/** WebAssembly copies this many inputs and outputs at a time, which stay in the cache. */
const STRIP_ENTRIES = 2 ** 18;
/** A strip has a multiple of this many images if it can, so that its tiles are full. */
const TILE = 32;

/** The windows of a convolution over channels-last images. Each is one row of a product. */
export interface Windows {
  readonly inHeight: number;
  readonly inWidth: number;
  readonly inChannels: number;
  readonly filterHeight: number;
  readonly filterWidth: number;
  readonly strideHeight: number;
  readonly strideWidth: number;
  /** The zeros above and to the left of an image. */
  readonly padInfo: { readonly top: number; readonly left: number };
  readonly outHeight: number;
  readonly outWidth: number;
}

export interface SparseProductOptions {
  /** Makes the product a convolution, whose filter is the matrix. */
  readonly windows?: Windows | undefined;
  readonly bias?: Float32Array | undefined;
  readonly relu?: boolean;
  /** The most threads to use. WebAssembly has one. The result does not depend on it. */
  readonly threads?: number;
}

/**
 * Computes `y = x @ matrix + bias` for row-major `x` and `y`. An input without a weight does not reach an output, even if
 * it is infinite or NaN.
 */
export function sparseProduct(
  y: Float32Array,
  x: Float32Array,
  matrix: SparseMatrix,
  { windows, bias, relu = false, threads = 1 }: SparseProductOptions = {},
): void {
  const { inputs, outputs, values, features, targets, starts } = matrix;
  const geometry = geometryOf(windows, inputs);
  const positions = windows === undefined ? 1 : windows.outHeight * windows.outWidth;
  const inSize = windows === undefined ? inputs : windows.inHeight * windows.inWidth * windows.inChannels;
  const outSize = positions * outputs;
  const images = y.length / outSize;
  const worthwhile = Math.floor((values.length * Math.max(MIN_ROWS, images * positions)) / MIN_THREAD_COST);
  const used = isNative() ? Math.max(1, Math.min(threads, worthwhile, MAX_THREADS)) : 1;
  const strip = isNative() ? images : imagesPerStrip(inSize + outSize);
  withWorkspace(() => {
    const scratch = allocate(used * SCRATCH_ENTRIES);
    const offsets = bias === undefined ? allocate(outputs).fill(0) : sliceOf(bias, 0, outputs);
    const constants = [offsets, values, features, targets, starts, geometry];
    const operands = strip < images ? constants.map(resident) : constants;
    for (let from = 0; from < images; from += strip) {
      const to = Math.min(images, from + strip);
      const written = [sliceOf(y, from * outSize, to * outSize), scratch];
      const read = [sliceOf(x, from * inSize, to * inSize), ...operands];
      run('sparseProduct', written, read, (to - from) * positions, outputs, Number(relu), used);
    }
  });
}

function imagesPerStrip(entries: number): number {
  const full = TILE * Math.max(1, Math.floor(STRIP_ENTRIES / (TILE * entries)));
  return Math.max(1, Math.min(full, Math.floor(MAX_IMAGE_ENTRIES / entries)));
}

/** Returns the `Windows` of sparse.c. A plain row is an image of one pixel. */
function geometryOf(windows: Windows | undefined, inputs: number): Int32Array {
  if (windows === undefined) return Int32Array.of(1, 1, inputs, 1, 1, 1, 1, 0, 0, 1, 1);
  const { inHeight, inWidth, inChannels, filterHeight, filterWidth, strideHeight, strideWidth, padInfo } = windows;
  if (filterHeight * filterWidth * inChannels !== inputs) throw new RangeError('the windows do not fit the matrix');
  const filter = [filterHeight, filterWidth, strideHeight, strideWidth, padInfo.top, padInfo.left];
  return Int32Array.of(inHeight, inWidth, inChannels, ...filter, windows.outHeight, windows.outWidth);
}
