/** Returns the total Shannon entropy, in bits, of `symbols` independent symbols with the histogram `counts`. */
export function entropyBits(counts: Uint32Array, symbols: number): number {
  let bits = 0;
  for (const count of counts) if (count > 0) bits += count * Math.log2(symbols / count);
  return bits;
}

/** Returns the entropy of one entry's position and sign, in bits, for a sparse update with density `share`. */
export function sparseSignBits(share: number): number {
  return 1 + Math.log2(1 / share) + (share < 1 ? ((share - 1) / share) * Math.log2(1 - share) : 0);
}

/** Returns the histogram of the byte values. */
export function histogramOf(codes: Uint8Array): Uint32Array {
  const counts = new Uint32Array(256);
  for (let i = 0; i < codes.length; i++) counts[codes[i]!]!++;
  return counts;
}

export function countNonzero(values: Uint8Array | Uint16Array | Uint32Array | Float32Array): number {
  let count = 0;
  for (let i = 0; i < values.length; i++) count += +(values[i] !== 0);
  return count;
}
