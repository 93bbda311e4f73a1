import { totalmem } from 'node:os';

/** Returns the bytes of this machine, or of this container if that has a limit. */
export function hostMemory(): number {
  // Without a limit, `constrainedMemory` returns 0 or a huge number.
  return Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
}
