import type { OriginKey, PeerName } from '../../src/sum/origin.ts';

/**
 * A peer's subscriptions to the updates of all other peers. Each topology has its own implementation. At most one feed
 * delivers a given peer's updates at any time.
 */
export interface Feeds {
  /** Subscribes to the updates of `owner` until `stop` is called, even if `owner` leaves the run. */
  follow(owner: PeerName): void;
  /**
   * Called when another peer has updates from `origin` up to `sequence` that this peer lacks. The origin may belong to
   * a peer that has left, or to an earlier process of this peer.
   */
  onMissing(origin: OriginKey, sequence: number): void;
  /** Whether the feed for a live `owner` has caught up at least once since the last `hold`. */
  isCaughtUp(owner: PeerName): boolean;
  /** The number of open feeds. */
  readonly count: number;
  /** Whether this peer has a feed from `source`. */
  uses(source: PeerName): boolean;
  /**
   * Closes all feeds and drops any frames still in flight. No feed opens until the returned function is called. Use it
   * while changing the inbox's version vector.
   */
  hold(): () => void;
  stop(): Promise<void>;
}
