import type { PeerName } from '../../../src/sum/origin.ts';
import { configError } from '../../../src/support/errors.ts';

export function addressOf(peer: PeerName): string {
  return `/simulated/${peer}`;
}

/** Returns the peer name in a simulated address. Throws CONFIG_INVALID. */
export function parseAddress(address: string): PeerName {
  const name = /^\/simulated\/([^/]+)$/.exec(address)?.[1];
  if (name !== undefined) return name;
  const problem = `${address} is not a simulated network address`;
  throw configError('--join', problem, 'use /simulated/<name>');
}
