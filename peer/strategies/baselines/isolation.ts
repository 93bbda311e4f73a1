import type { SwarmConfig } from '../../../src/config/swarm-config.ts';
import { Notifier } from '../../../src/support/notifier.ts';
import type { CatchingUp, Delivery } from '../../exchange/delivery.ts';
import type { Feeds } from '../../feeds/feeds.ts';
import type { Members } from '../../membership/members.ts';
import { SwarmClock } from '../../progress/swarm-clock.ts';

const noFeeds: Feeds = {
  count: 0,
  follow: () => {},
  onMissing: () => {},
  isCaughtUp: () => true,
  uses: () => false,
  hold: () => () => {},
  stop: async () => {},
};

/** Returns the delivery of a peer that has its own model, and so receives neither updates nor snapshots. */
export function withoutUpdates(): Required<Pick<Delivery, 'feeds' | 'catchUp'>> {
  const catchUp: CatchingUp = {
    changes: new Notifier(),
    downloadedPieces: 0,
    isStale: false,
    ready: false,
    start: () => {},
    stop: async () => {},
    onFeedsCaughtUp: () => {},
    onJoinedLate: () => {},
    tooFarBehind: () => false,
    heal: () => {},
    setShuttingDown: () => {},
    reachSwarm: async () => true,
    adopt: async () => [],
  };
  return { feeds: noFeeds, catchUp };
}

/** Without updates to learn from, a peer assumes that the others progress as fast as it does. */
export class AssumedSwarmClock extends SwarmClock {
  readonly #peers: number;

  constructor(members: Members, { peers, limits }: Pick<SwarmConfig, 'peers' | 'limits'>) {
    super(members, limits.samples);
    this.#peers = peers;
  }

  override samples(): number {
    return this.own * this.#peers;
  }
}
