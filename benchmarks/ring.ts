/** Returns the bytes that each peer sends in one float32 ring all-reduce, as in PyTorch DDP. */
export function ringBytesPerStep(parameters: number, peers: number): number {
  return ((2 * (peers - 1)) / peers) * 4 * parameters;
}

/** Formats traffic as a fraction of the ring's, such as `1/120`. */
export function formatRingShare(share: number): string {
  return share > 0.5 ? share.toFixed(2) : `1/${Number((1 / share).toPrecision(2)).toLocaleString('en-US')}`;
}
