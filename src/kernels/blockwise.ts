import { forEachStrip } from './vectors.ts';
import { allocate, run, sliceOf, stripEntries, withWorkspace } from './workspace.ts';

/** Number of entries that share one step size. */
export const BLOCK = 64;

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
  return codeStrips(entries.length, ({ low, high, at, words, bytes }) => {
    const written = run(
      'quantize',
      [sliceOf(values, low, high), words],
      [entries.subarray(low, high)],
      high - low,
      bits,
      unit,
    );
    if (written > 0) payload.set(bytes.subarray(0, written), at);
    return written;
  });
}

/** The inverse of `quantize`. Returns the number of bytes read, or -1 if the payload is truncated or invalid. */
export function dequantize(payload: Uint8Array, bits: number, values: Int32Array): number {
  return codeStrips(values.length, ({ low, high, at, words, bytes }) => {
    const piece = payload.subarray(at, at + bytes.length);
    bytes.set(piece);
    return run('dequantize', [values.subarray(low, high)], [words], high - low, piece.length, bits);
  });
}

/** Returns the sums of squares, and the entries in blocks that hold more than the shared sum's rounding error. */
export function surveyBlocks({
  residual,
  sum,
  unit,
}: {
  residual: Float32Array;
  sum: Int32Array;
  unit: number;
}): Record<'residual' | 'sum' | 'blockEntries', number> {
  const totals = new Float64Array(3);
  forEachStrip(residual.length, (low, high) => {
    const inputs = [residual.subarray(low, high), sliceOf(sum, low, high)];
    run('surveyBlocks', [new Int32Array(totals.buffer)], inputs, high - low, (unit / 2) ** 2);
  });
  return { residual: totals[0]!, sum: totals[1]!, blockEntries: totals[2]! };
}

/** A range of entries, its position in the payload, and two views of scratch memory for its part of that. */
interface Strip extends Record<'low' | 'high' | 'at', number> {
  readonly words: Float32Array;
  readonly bytes: Uint8Array;
}

/** Returns the total of the bytes that `code` returns, or -1 once that does. */
function codeStrips(length: number, code: (strip: Strip) => number): number {
  return withWorkspace(() => {
    const words = allocate(Math.ceil(Math.min(length, stripEntries()) / BLOCK) * (1 + BLOCK / 4));
    const bytes = new Uint8Array(words.buffer, words.byteOffset, words.byteLength);
    let at = 0;
    for (let low = 0; low < length; low += stripEntries()) {
      const count = code({ low, high: Math.min(length, low + stripEntries()), at, words, bytes });
      if (count < 0) return -1;
      at += count;
    }
    return at;
  });
}
