import type { TrainerSwarmInit } from '../../runner/simulator/trainer-swarm.ts';
import type { VirtualSwarmResult } from '../../runner/simulator/virtual-swarm.ts';
import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import type { AuditedReplica } from './audited-replica.ts';
import type { PublishedUpdates } from './published-updates.ts';

/** A running peer of a simulated swarm. */
export interface PeerSight {
  readonly name: PeerName;
  readonly replica: AuditedReplica;
}

/** The observable state of a swarm at one instant. */
export interface Sight {
  readonly peers: readonly PeerSight[];
  readonly published: PublishedUpdates;
}

/** The state of a swarm after its run. */
export interface Ending extends Sight {
  readonly init: TrainerSwarmInit;
  readonly result: VirtualSwarmResult;
  /** The origins of the peers that survived to the end. */
  readonly origins: readonly OriginKey[];
}

/** An invariant that must hold under any faults. Both functions yield a description of each violation. */
export interface Checker {
  readonly name: string;
  /** Called periodically during the run. */
  readonly look?: (sight: Sight) => Iterable<string>;
  /** Called once after the run. */
  readonly judge?: (ending: Ending) => Iterable<string>;
}
