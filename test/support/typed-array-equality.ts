import { expect } from 'vitest';

/** Compares typed arrays as `toEqual` does, but without listing every index as a string key, which is slow for a model. */
function areTypedArraysEqual(a: unknown, b: unknown): true | undefined {
  if (!ArrayBuffer.isView(a) || !ArrayBuffer.isView(b) || a.constructor !== b.constructor) return undefined;
  const bytesOf = (view: ArrayBufferView) => Buffer.from(view.buffer, view.byteOffset, view.byteLength);
  // Vitest decides all other cases, such as NaNs with different bits.
  return bytesOf(a).equals(bytesOf(b)) || undefined;
}

expect.addEqualityTesters([areTypedArraysEqual]);
