import type { NetworkAndClock } from '../../protocols/network.ts';
import type { UpdateSource } from '../../protocols/updates/update-source.ts';
import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import type { Identity } from '../../src/sum/identity.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { ArrivedFrame } from '../accumulator/update-frames.ts';
import type { CatchUp } from '../catch-up/catch-up.ts';
import type { Feeds } from '../feeds/feeds.ts';
import type { Inbox } from '../feeds/inbox.ts';
import type { Members } from '../membership/members.ts';
import type { SwarmClock } from '../progress/swarm-clock.ts';

/** What the engine needs of `CatchUp`. */
export type CatchingUp = Pick<CatchUp, keyof CatchUp>;

/** Replaces parts of the default delivery of updates. Every member is optional. */
export interface Delivery {
  readonly feeds?: Feeds;
  readonly catchUp?: CatchingUp;
  /** Whether to merge the sides of a network split that has outlasted the logs. Defaults to true without `catchUp`. */
  readonly mergesSplits?: boolean;
  /** Called after each round, with the update that it published, if any. */
  roundEnded?(update: ArrivedFrame | null): void;
  /** Registers its protocol handlers, before the network starts. */
  start?(): void;
  stop?(): void;
}

export interface DeliveryComponents extends NetworkAndClock {
  readonly config: SwarmConfig;
  readonly members: Members;
  readonly identity: Identity;
  readonly swarm: SwarmClock;
  readonly inbox: Inbox;
  readonly source: UpdateSource;
  /** Creates the default feeds. */
  readonly createFeeds: () => Feeds;
  /** Resolves to whether a peer has passed the handshake. */
  readonly admits: (peer: PeerName) => Promise<boolean>;
  readonly onInvalid: (peer: PeerName, problem: string) => void;
}
