import { CONFLICT_LEVELS } from '../../protocols/status/messages.ts';
import type { SwarmNode } from '../engine/swarm-node.ts';
import { contributes } from '../membership/member.ts';

/** Shares each peer's measure of the conflict between the shards through its status message. See `ShardConflict`. */
export class ConflictBoard {
  /** The level that this peer announces. */
  own = 0;
  readonly #node: SwarmNode;

  constructor(node: SwarmNode) {
    this.#node = node;
  }

  /** The mean of the levels that all contributing peers have announced. */
  get mean(): number {
    const others = this.#node.members.live().filter(({ status }) => contributes(status));
    return others.reduce((sum, { status }) => sum + (status?.conflict ?? 0), this.own) / (1 + others.length);
  }

  announce(level: number): void {
    const rounded = Math.round(level * CONFLICT_LEVELS) / CONFLICT_LEVELS;
    if (rounded === this.own) return;
    this.own = rounded;
    this.#node.announce();
  }
}
