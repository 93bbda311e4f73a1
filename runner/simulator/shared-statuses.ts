import { decodeStatus, type Status } from '../../protocols/status/messages.ts';
import type { PeerName } from '../../src/sum/origin.ts';

/**
 * Returns a caching `decodeStatus` for all peers of a simulation, so that a broadcast status message is decoded once.
 * Errors are not cached: every peer detects an invalid message itself.
 */
export function sharedStatuses(): typeof decodeStatus {
  const read = new WeakMap<Uint8Array, { readonly author: PeerName; readonly status: Status }>();
  return (bytes, author) => {
    const known = read.get(bytes);
    if (known?.author === author) return known.status;
    const status = decodeStatus(bytes, author);
    read.set(bytes, { author, status });
    return status;
  };
}
