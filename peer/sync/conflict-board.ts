import { CONFLICT_LEVELS } from '../../protocols/status/messages.ts';
import type { SwarmNode } from '../engine/swarm-node.ts';
import { contributes } from '../membership/member.ts';

/** Beyond this many peers, each one adds about this level by chance, although the shards are IID. */
const CHANCE = { peers: 4, level: 1 / 16 };

/** Whether the levels that some of the peers have measured are more than the false alarms that a large swarm always has. */
export function exceedsChance(levels: readonly number[], peers: number): boolean {
  return levels.reduce((sum, level) => sum + level, 0) > CHANCE.level * Math.max(0, peers - CHANCE.peers);
}

/** Shares each peer's measure of the conflict between the shards through its status message. See `ShardConflict`. */
export class ConflictBoard {
  /** The level that this peer announces. */
  own = 0;
  readonly #node: SwarmNode;

  constructor(node: SwarmNode) {
    this.#node = node;
  }

  /** The mean of the levels that all contributing peers have announced, or 0 if chance explains them. */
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
