import { CONFLICT_LEVELS } from '../../protocols/status/messages.ts';
import type { SwarmNode } from '../engine/swarm-node.ts';
import { contributes } from '../membership/member.ts';

/**
 * Even with IID shards, some peers detect a conflict by mistake. In a swarm of `n` peers, the levels of these false
 * alarms sum to about `level * (n - peers)`.
 */
const CHANCE = { peers: 4, level: 1 / 16 };

/** Whether the sum of the conflict `levels` exceeds what false alarms would produce in a swarm of this size. */
export function exceedsChance(levels: readonly number[], peers: number): boolean {
  return levels.reduce((sum, level) => sum + level, 0) > CHANCE.level * Math.max(0, peers - CHANCE.peers);
}

/**
 * Shares the peers' conflict levels through their status messages. The conflict measures how persistently the peers'
 * updates oppose each other, from 0 for IID shards to 1 for non-IID shards.
 */
export class ConflictBoard {
  /** The conflict level in this peer's status message. */
  own = 0;
  readonly #node: SwarmNode;

  constructor(node: SwarmNode) {
    this.#node = node;
  }

  /** The mean conflict level of all contributing peers, or 0 if false alarms could explain it. */
  get mean(): number {
    const others = this.#node.members.live().filter(({ status }) => contributes(status));
    const levels = [this.own, ...others.map(({ status }) => status?.conflict ?? 0)];
    return exceedsChance(levels, levels.length) ? levels.reduce((sum, level) => sum + level) / levels.length : 0;
  }

  announce(level: number): void {
    const rounded = Math.round(level * CONFLICT_LEVELS) / CONFLICT_LEVELS;
    if (rounded === this.own) return;
    this.own = rounded;
    this.#node.announce();
  }
}
