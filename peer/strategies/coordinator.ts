import type { MethodStates } from '../../src/methods/method-states.ts';
import type { Range } from '../../src/sum/delta.ts';
import type { AccumulatorHost } from '../accumulator/accumulator-host.ts';
import type { EncodedUpdate } from '../accumulator/update-frames.ts';
import type { Delivery, DeliveryComponents } from '../exchange/delivery.ts';

/** A strategy's outer optimizer on one peer. */
export interface OuterOptimizer {
  /**
   * Transforms the sum of a round's updates to a range in place, in fixed point and identically on every peer.
   *
   * @param parts If the values are only one of several equal parts of the sum, the number of those.
   */
  step(sum: Int32Array, range: Range, parts?: number): void;
  /** Returns the state for another peer, and the number of calls that have led to it. */
  save(): { readonly state: Uint8Array; readonly calls: number };
  /** Replaces the state with another peer's. Throws MESSAGE_INVALID, and then changes nothing. */
  load(state: Uint8Array): void;
}

/** Hooks into a learner's training loop, for a baseline that exchanges weights with its own protocol. */
export interface Coordinator extends Delivery {
  /** Whether the next round must wait. The coordinator notifies `inbox.arrivals` when this changes. */
  readonly isBlocking?: boolean;
  /** Whether all peers currently hold identical weights after each round. */
  readonly isLockstep?: boolean;
  /** The number of the next round, if all peers share it. They then send the same partition. */
  readonly turn?: number;
  /** The last update, if it has to be published again, because its reduction has failed. */
  readonly unsummed?: EncodedUpdate | null;
  /** Called before each round, and before `unsummed` is published. It may set `isBlocking`. */
  prepareRound?(): void;
  /** Returns what to publish for an update. The residual loses the update either way. */
  stage?(update: EncodedUpdate, members: number): EncodedUpdate;
  /** Called when the peer stops training. `resume` follows if the swarm trains on. */
  pause?(): Promise<void> | void;
  resume?(): void;
  /** Throws the error of any work that it has done between two rounds. */
  throwIfFailed?(): void;
}

export interface CoordinatorComponents extends DeliveryComponents {
  readonly accumulator: AccumulatorHost;
  readonly states: MethodStates;
}

export type CreateCoordinator = (components: CoordinatorComponents) => Coordinator;
