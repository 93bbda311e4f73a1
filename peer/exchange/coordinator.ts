import type { Network } from '../../protocols/network.ts';
import type { UpdateSource } from '../../protocols/updates/update-source.ts';
import type { Identity } from '../../src/sum/identity.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import type { Feeds } from '../feeds/feeds.ts';
import type { Inbox } from '../feeds/inbox.ts';
import type { Members } from '../membership/members.ts';
import type { SwarmClock } from '../progress/swarm-clock.ts';
import type { ArrivedFrame, ReplicaHost } from '../replica/hosts/replica-host.ts';

/** Hooks into the round loop, for a strategy that exchanges weights with its own protocol. Every hook is optional. */
export interface Coordinator {
  /** Replaces the default feeds. */
  readonly feeds?: Feeds;
  /** Called after each round, with the update that it published, if any. */
  roundEnded?(update: ArrivedFrame | null): void;
  /** Whether the next round must wait. The coordinator notifies `inbox.arrivals` when this changes. */
  readonly isBlocking?: boolean;
  /** Whether all peers currently hold identical weights after each round. */
  readonly isLockstep?: boolean;
  /** Called when the peer stops training. `resume` follows if the swarm trains on. */
  pause?(): Promise<void> | void;
  resume?(): void;
  stop?(): void;
}

export interface CoordinatorComponents {
  readonly config: SwarmConfig;
  readonly network: Network;
  readonly clock: Clock;
  readonly members: Members;
  readonly identity: Identity;
  readonly swarm: SwarmClock;
  readonly replica: ReplicaHost;
  readonly inbox: Inbox;
  readonly source: UpdateSource;
  /** The default feeds. Null if the strategy shares no updates. */
  readonly feeds: Feeds | null;
  /** Resolves to whether a peer has passed the handshake. */
  readonly admits: (peer: PeerName) => Promise<boolean>;
  readonly onInvalid: (peer: PeerName, problem: string) => void;
}

/** Called before the network starts, so that the coordinator can register its protocols. */
export type CreateCoordinator = (components: CoordinatorComponents) => Coordinator;
