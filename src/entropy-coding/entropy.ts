/** Shannon's bound in bits for so many independent symbols, of which each occurs `counts` times. */
export function entropyBits(counts: Uint32Array, symbols: number): number {
  let bits = 0;
  for (const count of counts) if (count > 0) bits += count * Math.log2(symbols / count);
  return bits;
}

/** Bits that an entry's place and sign take where a share of all has one. */
export function placedSignBits(share: number): number {
  return 1 + Math.log2(1 / share) + (share < 1 ? ((share - 1) / share) * Math.log2(1 - share) : 0);
}

/** How often each byte occurs. */
export function countsOf(codes: Uint8Array): Uint32Array {
  const counts = new Uint32Array(256);
  for (const code of codes) counts[code]!++;
  return counts;
}
