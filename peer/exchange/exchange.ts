import { MIN_PROGRESS_BYTES, streamClosed } from '../../protocols/network.ts';
import { PIECE_BYTES } from '../../protocols/snapshot/constants.ts';
import { SnapshotSource } from '../../protocols/snapshot/snapshot-source.ts';
import type { Frame } from '../../protocols/updates/frame.ts';
import { GuardedReader, signedFrame } from '../../protocols/updates/guarded-reader.ts';
import { FrameReader, type UpdateReader } from '../../protocols/updates/update-reader.ts';
import { UpdateSource } from '../../protocols/updates/update-source.ts';
import { manifestDigest } from '../../src/config/run-identity.ts';
import { isGossip, type SwarmConfig } from '../../src/config/swarm-config.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import { UpdateLog } from '../../src/sum/update-log.ts';
import { isFailure } from '../../src/support/errors.ts';
import type { AccumulatorHost } from '../accumulator/accumulator-host.ts';
import type { ArrivedFrame, PublishedFrame } from '../accumulator/update-frames.ts';
import { CatchUp, type CatchUpComponents } from '../catch-up/catch-up.ts';
import { SplitBases } from '../catch-up/split-bases.ts';
import { DirectFeeds } from '../feeds/direct-feeds.ts';
import type { FeedRunnerInit } from '../feeds/feed-runner.ts';
import type { Feeds } from '../feeds/feeds.ts';
import { GossipFeeds } from '../feeds/gossip-feeds.ts';
import { Inbox, type InboxInit } from '../feeds/inbox.ts';
import type { Connector } from '../membership/connector.ts';
import { Expulsions } from '../membership/expulsions.ts';
import { FingerTable } from '../membership/finger-table.ts';
import type { DelayMeter } from '../progress/delay-meter.ts';
import type { CatchingUp, Delivery, DeliveryComponents } from './delivery.ts';
import { DuplicateDetector } from './duplicate-identity.ts';

/**
 * The default log size as a multiple of the model size. A peer that is further behind is better off with a snapshot.
 */
const LOG_REPLICAS = 16;
/** Holds about 5,000 updates of a small model. Logs take most of the memory when simulating hundreds of peers. */
const MIN_LOG_BYTES = 4 * 2 ** 20;
/** Keeps the log of a large model from dominating a peer's memory use. */
const MAX_LOG_BYTES = 256 * 2 ** 20;

/** Returns the default memory limit of the update log. */
export function defaultLogBytes({ size }: TensorLayout): number {
  return Math.min(MAX_LOG_BYTES, Math.max(MIN_LOG_BYTES, LOG_REPLICAS * size * Float32Array.BYTES_PER_ELEMENT));
}

export interface ExchangeComponents extends Omit<CatchUpComponents, 'inbox' | 'log' | 'feeds' | 'bases'> {
  readonly accumulator: CatchUpComponents['accumulator'] & Pick<AccumulatorHost, 'snapshot' | 'copyBase'>;
  readonly connector: Connector;
  readonly delays: DelayMeter;
  /** Decodes received updates. Defaults to a new reader. */
  readonly reader?: UpdateReader | undefined;
  /** Awaited before received updates are decoded. */
  readonly pause?: () => Promise<void>;
  /** See `UpdateFeedInit`. */
  readonly prepare?: ((frame: Uint8Array) => Promise<void>) | undefined;
}

export interface ExchangeInit {
  readonly config: SwarmConfig;
  /** Whether to confirm the arrival of each update, from which its publisher measures the link. */
  readonly sendsReceipts: boolean;
  readonly createDelivery?: ((components: DeliveryComponents) => Delivery) | undefined;
  /** The memory limit of the update log. Defaults to `defaultLogBytes`. */
  readonly logBytes?: number | undefined;
  readonly onInvalid: (peer: PeerName, problem: string) => void;
  /** Called for each update that is received, after it has been logged. */
  readonly onArrival: InboxInit['onArrival'];
  /** Called if another process is running with this peer's identity. */
  readonly onDuplicate: () => void;
  /** Broadcasts this peer's status message immediately. */
  readonly announce: () => void;
}

/**
 * Sends and receives updates. It owns the update log, the inbox and the feeds, and transfers snapshots when a peer is
 * too far behind for the logs.
 */
export class Exchange {
  readonly log: UpdateLog;
  readonly inbox: Inbox;
  readonly source: UpdateSource;
  readonly feeds: Feeds;
  readonly catchUp: CatchingUp;
  readonly bases: SplitBases | undefined;
  /** Null if peers trust each other. */
  readonly expulsions: Expulsions | null = null;
  /** The neighbors to subscribe to in the gossip topology. Null in the direct topology. */
  readonly fingerTable: FingerTable | null;
  /** The node that this peer has asked to forward its updates. It may subscribe without being a member. */
  forwarder: PeerName | null = null;
  /** Whether this peer began to train before it had caught up. */
  hasStartedBehind = false;
  readonly #components: ExchangeComponents;
  readonly #delivery: Delivery;
  readonly #accumulatorSource: SnapshotSource;
  /** Lets the feeds open. They are held until this peer's version vector is known. */
  readonly #releaseFeeds: () => void;
  /** Whether the last snapshot hit a disk error. The requester retries, so only the first one is reported. */
  #isSnapshotUnwritable = false;
  #accumulatorRuns = false;
  /** Signs an outgoing frame if the run requires signatures. */
  #signed = (_origin: OriginKey, frame: Uint8Array) => frame;

  constructor(components: ExchangeComponents, init: ExchangeInit) {
    const { config, sendsReceipts, logBytes, onInvalid, onDuplicate, announce } = init;
    const { network, clock, identity, members, connector, swarm, reporter } = components;
    const { exchange, layout, maxUpdateNorm: maxNorm } = config;
    const unit = fixedPointUnit(exchange.latticeBits);
    const admits = (peer: PeerName) => connector.admits(peer);
    this.#components = components;
    this.fingerTable = isGossip(config)
      ? new FingerTable(components, { self: identity.peer, count: exchange.feeds, planned: config.peers })
      : null;
    this.log = new UpdateLog(logBytes ?? defaultLogBytes(layout));
    const { log } = this;
    const onRemoteCount = (origin: OriginKey, sequence: number) => connector.mention(origin, sequence);
    this.source = new UpdateSource(
      { network, clock, log },
      { layout, unit, identity, admits: (peer) => admits(peer) || peer === this.forwarder, onInvalid, onRemoteCount },
    );
    this.#accumulatorSource = new SnapshotSource(
      { network, clock },
      {
        admits: (peer) => this.#accumulatorRuns && admits(peer),
        snapshot: () => this.#snapshot(),
        samples: () => [[identity.peer, swarm.own], ...swarm.ofOthers()],
        onInvalid,
        onProgress: (peer, ...sizes) =>
          reporter.transferred({ direction: 'upload', content: 'snapshot', member: members.get(peer)! }, ...sizes),
      },
    );
    const duplicates = new DuplicateDetector(clock.nowMs());
    const onArrival = (origin: OriginKey, frame: Frame, bytes: number) => {
      const { samples, publishedAtMs } = frame;
      // Wake the subscribers that this update is relayed to. Any topology relays the updates of a peer that has left.
      const peer = this.source.logGrew(origin);
      // An update shows that its publisher is alive, and updates are more frequent than status messages.
      if (this.fingerTable !== null) members.seen(peer);
      if (identity.isOfAnotherProcess(origin) && duplicates.record(publishedAtMs, clock.nowMs())) onDuplicate();
      if (identity.isFormer(origin)) swarm.recordOwn(samples);
      else swarm.recordPeer(peer, samples);
      init.onArrival(origin, frame, bytes);
    };
    const plain = components.reader ?? new FrameReader(layout, unit);
    const guard = { run: manifestDigest(config.manifest), signer: network.signer };
    const reader = maxNorm === null ? plain : new GuardedReader(plain, { ...guard, longest: maxNorm });
    if (maxNorm !== null) {
      this.expulsions = new Expulsions(
        { members, connector, reporter },
        { self: identity.peer, planned: config.peers, announce },
      );
      this.#signed = (origin, bytes) => signedFrame({ origin, bytes }, guard, { layout, nowMs: clock.nowMs() });
    }
    this.inbox = new Inbox({ clock, log, identity, reader }, { onArrival });
    const onTooFarBehind = (origin: OriginKey, source: PeerName, floor: number) => {
      if (!this.catchUp.tooFarBehind(origin, source, floor)) return;
      // A peer that has not published yet is joining, for which a snapshot is the normal way to catch up.
      if (this.inbox.taken.get(identity.origin) === 0) return;
      reporter.warn(
        'TOO_FAR_BEHIND',
        `this peer is too far behind to catch up from the log of ${source}, which has dropped updates from ${origin}`,
      );
    };

    const ackEvery = sendsReceipts ? 1 : Math.max(1, Math.floor(exchange.staleness / 4));
    const { pause, prepare } = components;
    const createFeeds = () =>
      this.#feeds({ layout, ackEvery, sendsReceipts, pause, prepare, onInvalid, onTooFarBehind }, admits);
    const parts = { ...components, config, inbox: this.inbox, source: this.source, createFeeds, onInvalid };
    this.#delivery = init.createDelivery?.({ ...parts, admits: (peer) => connector.admitsSoon(peer) }) ?? {};
    const feeds = this.#delivery.feeds ?? createFeeds();
    this.#releaseFeeds = feeds.hold();
    this.feeds = feeds;
    const { mergesSplits = this.#delivery.catchUp === undefined } = this.#delivery;
    this.bases = mergesSplits ? new SplitBases({ ...components, log, arrived: this.inbox.arrived }) : undefined;
    this.catchUp =
      this.#delivery.catchUp ??
      new CatchUp(
        { ...components, inbox: this.inbox, log, feeds, bases: this.bases },
        {
          parameters: layout.size,
          onMentioned: onRemoteCount,
          onInvalid,
          onMoved: () => {
            this.#accumulatorSource.invalidate();
            this.source.logChanged();
          },
        },
      );
  }

  /** Registers the protocol handlers. Call it before the network starts. */
  start(): void {
    this.source.start();
    this.#accumulatorSource.start();
    this.#delivery.start?.();
  }

  /** The peers that this peer accuses of poisoning, or undefined if peers trust each other. */
  get accused(): readonly PeerName[] | undefined {
    return this.expulsions?.accused;
  }

  /** Whether a feed is open between this peer and `peer`, in either direction. */
  isInUse(peer: PeerName): boolean {
    return this.source.feeds(peer) || this.feeds.uses(peer);
  }

  /** The number of updates published under the current origin. */
  get published(): number {
    return this.inbox.taken.get(this.#components.identity.origin);
  }

  /** A count that grows for as long as updates or snapshots move between this peer and the others. */
  get activity(): number {
    const acknowledged = this.source.acknowledgedCounts(() => true).reduce((sum, count) => sum + count, 0);
    const { sentByKind, bulkBytesMoved = 0 } = this.#components.network.traffic();
    const pieces = Math.floor(sentByKind.replica / PIECE_BYTES) + this.catchUp.downloadedPieces;
    return this.inbox.taken.total() + acknowledged + pieces + Math.floor(bulkBytesMoved / MIN_PROGRESS_BYTES);
  }

  /** Logs the update of a finished round, if it has one, and sends it to the subscribers. */
  endRound(frame: PublishedFrame | null): void {
    const update = frame === null ? null : this.#publish(frame.sequence, frame.bytes);
    this.#delivery.roundEnded?.(update);
  }

  #publish(sequence: number, frame: Uint8Array): ArrivedFrame {
    const { origin } = this.#components.identity;
    const bytes = this.#signed(origin, frame);
    this.inbox.acceptOwn(origin, sequence, bytes);
    this.source.logGrew(origin);
    return { origin, bytes };
  }

  /** Whether this peer lacks any update from `origin` up to `sequence`. Always false for its own current origin. */
  lacks(origin: OriginKey, sequence: number): boolean {
    return origin !== this.#components.identity.origin && sequence > this.inbox.arrived.get(origin);
  }

  /**
   * Called when another peer has more updates from `origin` than this one. The origin may belong to a peer that has
   * left, or to an earlier process of this peer.
   */
  onMissing(origin: OriginKey, sequence: number): void {
    const { identity } = this.#components;
    if (identity.isFormer(origin)) this.feeds.follow(identity.peer);
    this.feeds.onMissing(origin, sequence);
  }

  /** Starts receiving updates. `vector` is the version vector that the accumulator starts from. */
  open(vector: readonly (readonly [OriginKey, number])[]): void {
    const { identity } = this.#components;
    this.inbox.rebase(vector);
    // Existing subscribers may now be behind the start of the log.
    this.source.logChanged();
    // Other peers' logs hold the updates that an earlier process published after its last checkpoint.
    if (vector.some(([origin]) => identity.isFormer(origin))) this.feeds.follow(identity.peer);
    this.#releaseFeeds();
  }

  /** Starts serving snapshots. Call it once the accumulator has started. */
  begin(): void {
    this.#accumulatorRuns = true;
  }

  async stop(): Promise<void> {
    this.#accumulatorRuns = false;
    this.#delivery.stop?.();
    this.#accumulatorSource.stop();
    this.source.stop();
    await Promise.all([this.catchUp.stop(), this.feeds.stop(), this.bases?.stop()]);
  }

  #feeds(init: FeedRunnerInit, admits: (peer: PeerName) => boolean): Feeds {
    const components = { ...this.#components, inbox: this.inbox };
    if (this.fingerTable === null) return new DirectFeeds(components, init);
    return new GossipFeeds({ ...components, fingerTable: this.fingerTable }, { ...init, admits });
  }

  /** Takes a snapshot for another peer. Throws STREAM_CLOSED if the accumulator is stopping. */
  async #snapshot() {
    const { accumulator, identity, reporter } = this.#components;
    try {
      const snapshot = await accumulator.snapshot();
      this.#isSnapshotUnwritable = false;
      return snapshot;
    } catch (error) {
      if (isFailure(error, 'STATE_UNUSABLE') && !this.#isSnapshotUnwritable) {
        this.#isSnapshotUnwritable = true;
        reporter.warnOfFailure(error, 'cannot write a snapshot for a peer that is catching up');
      }
      if (this.#accumulatorRuns) throw error;
      throw streamClosed(identity.peer, 'cannot send a snapshot while shutting down');
    }
  }
}
