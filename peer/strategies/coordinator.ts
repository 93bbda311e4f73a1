import type { MethodStates } from '../../src/methods/method-states.ts';
import type { Range } from '../../src/sum/delta.ts';
import type { AccumulatorHost } from '../accumulator/accumulator-host.ts';
import type { Delivery, DeliveryComponents } from '../exchange/delivery.ts';

/**
 * Transforms the sum of a round's updates to a range in place, in fixed point and identically on every peer.
 *
 * @param parts If the values are only one of several equal parts of the sum, the number of those.
 */
export type OuterStep = (sum: Int32Array, range: Range, parts?: number) => void;

/** Hooks into a learner's training loop, for a baseline that exchanges weights with its own protocol. */
export interface Coordinator extends Delivery {
  /** Whether the next round must wait. The coordinator notifies `inbox.arrivals` when this changes. */
  readonly isBlocking?: boolean;
  /** Whether all peers currently hold identical weights after each round. */
  readonly isLockstep?: boolean;
  /** The outer optimizer, while each peer has to apply it to its own updates. */
  readonly ownOuterStep?: OuterStep | null;
  /** Called once the peer has joined, before its first round. */
  begin?(): Promise<void>;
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
