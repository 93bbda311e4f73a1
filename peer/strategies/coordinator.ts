import type { Warn } from '../../src/support/warnings.ts';
import type { AccumulatorHost } from '../accumulator/accumulator-host.ts';
import type { Delivery, DeliveryComponents } from '../exchange/delivery.ts';

/** Hooks into a learner's training loop, for a baseline that exchanges weights with its own protocol. */
export interface Coordinator extends Delivery {
  /** Whether the next round must wait. The coordinator notifies `inbox.arrivals` when this changes. */
  readonly isBlocking?: boolean;
  /** Whether all peers currently hold identical weights after each round. */
  readonly isLockstep?: boolean;
  /** Called when the peer stops training. `resume` follows if the swarm trains on. */
  pause?(): Promise<void> | void;
  resume?(): void;
  /** Throws the error of any work that it has done between two rounds. */
  throwIfFailed?(): void;
}

export interface CoordinatorComponents extends DeliveryComponents {
  readonly accumulator: AccumulatorHost;
  readonly warn: Warn;
}

export type CreateCoordinator = (components: CoordinatorComponents) => Coordinator;
