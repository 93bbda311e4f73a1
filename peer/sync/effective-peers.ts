import { LINEAR_PEERS } from './rule/factors.ts';

/**
 * Returns the number of equal peers that a swarm amounts to, as Kish's effective sample size does for weights. A slow peer
 * adds little to the sum, so it hardly lowers the gain of the others.
 *
 * @param speeds Of the members that have been measured, in any unit. Each of the others counts as a whole peer.
 */
export function effectivePeers(members: number, speeds: readonly number[]): number {
  const sum = speeds.reduce((total, speed) => total + speed, 0);
  const squares = speeds.reduce((total, speed) => total + speed ** 2, 0);
  return Math.min(members, Math.max(LINEAR_PEERS, members - speeds.length + sum ** 2 / squares));
}
