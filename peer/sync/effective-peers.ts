import { LINEAR_PEERS } from './rule/factors.ts';

/**
 * Returns the number of equally fast peers that the swarm is equivalent to (Kish's effective sample size). A slow peer
 * adds little to the sum, so it should hardly lower the gain of the others.
 *
 * @param speeds The speeds of the measured members, in any unit. Each unmeasured member counts as one full peer.
 */
export function effectivePeers(members: number, speeds: readonly number[]): number {
  const sum = speeds.reduce((total, speed) => total + speed, 0);
  const squares = speeds.reduce((total, speed) => total + speed ** 2, 0);
  return Math.min(members, Math.max(LINEAR_PEERS, members - speeds.length + sum ** 2 / squares));
}
