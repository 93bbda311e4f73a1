import type { PeerName } from '../../../src/sum/origin.ts';

/** Receives a short description of each simulated event. If no trace is set, the descriptions are never built. */
export type Trace = (peer: PeerName, what: string) => void;

/** Formats an event as one line: elapsed virtual time, peer and description. */
export function traceLine(sinceStartMs: number, peer: PeerName, what: string): string {
  return `${(sinceStartMs / 1000).toFixed(6).padStart(12)} s  ${peer.padEnd(9)} ${what}`;
}
