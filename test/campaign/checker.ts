import type { VirtualSwarmResult } from '../../runner/simulator/virtual-swarm.ts';
import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import type { TrainerSwarmInit } from '../support/trainer-swarm.ts';
import type { AuditedAccumulator } from './audited-accumulator.ts';
import type { PublishedUpdates } from './published-updates.ts';

/** A running peer of a simulated swarm. */
export interface PeerView {
  readonly name: PeerName;
  readonly accumulator: AuditedAccumulator;
}

/** The observable state of a swarm at one instant. */
export interface SwarmState {
  readonly peers: readonly PeerView[];
  readonly published: PublishedUpdates;
}

/** The state of a swarm after its run. */
export interface Ending extends SwarmState {
  readonly init: TrainerSwarmInit;
  readonly result: VirtualSwarmResult;
  /** The origins of the peers that survived to the end. */
  readonly origins: readonly OriginKey[];
}

/** An invariant that must hold under any faults. Both functions yield a description of each violation. */
export interface Checker {
  readonly name: string;
  /** Called periodically during the run. */
  readonly checkRunning?: (sight: SwarmState) => Iterable<string>;
  /** Called once after the run. */
  readonly checkFinal?: (ending: Ending) => Iterable<string>;
}
