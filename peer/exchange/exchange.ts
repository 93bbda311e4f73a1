import type { Network } from '../../protocols/network.ts';
import { ReplicaSource } from '../../protocols/snapshot/snapshot-source.ts';
import type { Frame } from '../../protocols/updates/frame.ts';
import { GuardedReader, signedFrame } from '../../protocols/updates/guarded-reader.ts';
import { FrameReader, type UpdateReader } from '../../protocols/updates/update-reader.ts';
import { UpdateSource } from '../../protocols/updates/update-source.ts';
import { manifestDigest } from '../../src/run-identity.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import type { Identity } from '../../src/sum/identity.ts';
import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import { UpdateLog } from '../../src/sum/update-log.ts';
import type { Clock } from '../../src/support/clock.ts';
import { MurmurError } from '../../src/support/errors.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import { isGossip } from '../../src/swarm-config.ts';
import type { EventReporter } from '../events/event-reporter.ts';
import { DirectFeeds } from '../feeds/direct-feeds.ts';
import type { FeedRunnerInit } from '../feeds/feed-runner.ts';
import type { Feeds } from '../feeds/feeds.ts';
import { GossipFeeds } from '../feeds/gossip-feeds.ts';
import { Inbox } from '../feeds/inbox.ts';
import type { Connector } from '../membership/connector.ts';
import { Expulsions } from '../membership/expulsions.ts';
import { FingerTable } from '../membership/finger-table.ts';
import type { Members } from '../membership/members.ts';
import type { DelayMeter } from '../progress/delay-meter.ts';
import type { SwarmClock } from '../progress/swarm-clock.ts';
import type { ArrivedFrame, ReplicaHost, RoundOutput } from '../replica/replica-host.ts';
import { CatchUp } from '../sync/catch-up.ts';
import type { Coordinator, CreateCoordinator } from './coordinator.ts';
import { DuplicateWatch } from './duplicate-identity.ts';

/** Who lacks more than some whole replicas' worth of updates is better served by a replica transfer. */
const LOG_REPLICAS = 16;
/** Some five thousand updates of a small model; in a simulation of hundreds, all logs together are most of its memory. */
const MIN_LOG_BYTES = 4 * 2 ** 20;
/** A large model's log must not be the greater part of a peer's memory. */
const MAX_LOG_BYTES = 256 * 2 ** 20;

/** Memory for the updates of all origins, where nothing else is said. */
export function defaultLogBytes({ size }: TensorLayout): number {
  return Math.min(MAX_LOG_BYTES, Math.max(MIN_LOG_BYTES, LOG_REPLICAS * size * Float32Array.BYTES_PER_ELEMENT));
}

export interface ExchangeComponents {
  readonly network: Network;
  readonly clock: Clock;
  readonly replica: ReplicaHost;
  readonly identity: Identity;
  readonly members: Members;
  readonly connector: Connector;
  readonly swarm: SwarmClock;
  readonly delays: DelayMeter;
  readonly reporter: EventReporter;
  /** Left out, one of its own. */
  readonly reader?: UpdateReader | undefined;
}

export interface ExchangeInit {
  readonly config: SwarmConfig;
  readonly strategy: { readonly isShared: boolean; readonly createCoordinator?: CreateCoordinator };
  /** Memory for the updates of all origins; left out, `defaultLogBytes`. */
  readonly logBytes: number | undefined;
  readonly onInvalid: (peer: PeerName, problem: string) => void;
  /** Another process runs under this peer's name. */
  readonly onDuplicate: () => void;
  /** Has everyone hear this peer's status at once. */
  readonly announce: () => void;
}

/** What a peer takes from others and gives them: updates by feeds and log, and the whole replica where logs do not reach. */
export class Exchange {
  readonly log: UpdateLog;
  readonly inbox: Inbox;
  readonly source: UpdateSource;
  /** These two are null where nothing is exchanged. */
  readonly feeds: Feeds | null = null;
  readonly catchUp: CatchUp | null = null;
  /** Empty unless the strategy has one. */
  readonly coordinator: Coordinator;
  /** Null where peers trust each other. */
  readonly expulsions: Expulsions | null = null;
  /** Whom this peer takes everybody's updates from; null where it takes them from each itself. */
  readonly fingerTable: FingerTable | null;
  readonly #components: ExchangeComponents;
  readonly #replicaSource: ReplicaSource;
  /** Until it is known where this peer stands. */
  #releaseFeeds = () => {};
  #replicaRuns = false;
  /** As others want the frames of this peer. */
  #signed = (_origin: OriginKey, frame: Uint8Array) => frame;

  /** Registers its protocols: create it before the network starts. */
  constructor(components: ExchangeComponents, init: ExchangeInit) {
    const { config, strategy, logBytes, onInvalid, onDuplicate, announce } = init;
    const { network, clock, identity, members, connector, swarm, reporter } = components;
    const { exchange, layout, maxUpdateNorm: longest } = config;
    const unit = fixedPointUnit(exchange.latticeBits);
    const admits = (peer: PeerName) => connector.admits(peer);
    this.#components = components;
    this.fingerTable = isGossip(config)
      ? new FingerTable(components, { self: identity.peer, count: exchange.feeds, planned: config.peers })
      : null;
    this.log = new UpdateLog(logBytes ?? defaultLogBytes(layout));
    const { log } = this;
    const onTold = (origin: OriginKey, sequence: number) => connector.mention(origin, sequence);
    this.source = new UpdateSource({ network, clock, log }, { layout, unit, identity, admits, onInvalid, onTold });
    this.#replicaSource = new ReplicaSource(
      { network, clock },
      {
        admits: (peer) => this.#replicaRuns && admits(peer),
        snapshot: () => this.#snapshot(),
        samples: () => [[identity.peer, swarm.own], ...swarm.ofOthers()],
        onInvalid,
      },
    );
    const duplicates = new DuplicateWatch(clock.nowMs());
    const onArrival = (origin: OriginKey, { samples, publishedAtMs }: Frame) => {
      // Somebody may wait for it here: all whom this peer passes it on to, and in any topology where its own peer is gone.
      const peer = this.source.logGrew(origin);
      // Whoever has just published was there: more often heard of in this way than by its statuses.
      if (this.fingerTable !== null) members.seen(peer);
      if (identity.isOfAnotherProcess(origin) && duplicates.heard(publishedAtMs, clock.nowMs())) onDuplicate();
      if (identity.isFormer(origin)) swarm.toldOfSelf(samples);
      else swarm.told(peer, samples);
    };
    const plain = components.reader ?? new FrameReader(layout, unit);
    const guard = { run: manifestDigest(config.manifest), signer: network.signer };
    const reader = longest === null ? plain : new GuardedReader(plain, { ...guard, longest });
    if (longest !== null) {
      this.expulsions = new Expulsions(
        { members, connector, reporter },
        { self: identity.peer, planned: config.peers, announce },
      );
      this.#signed = (origin, bytes) => signedFrame({ origin, bytes }, guard, { layout, nowMs: clock.nowMs() });
    }
    this.inbox = new Inbox({ clock, log, identity, reader }, { onArrival });
    const onTooFarBehind = (origin: OriginKey, source: PeerName, floor: number) => {
      if (!this.catchUp?.tooFarBehind(origin, source, floor)) return;
      reporter.warn('TOO_FAR_BEHIND', `${source} no longer holds all updates of ${origin} that are missing here`);
    };
    const tellEvery = Math.max(1, Math.floor(exchange.staleness / 4));
    const standard = strategy.isShared ? this.#feeds({ layout, tellEvery, onInvalid, onTooFarBehind }, admits) : null;
    this.coordinator =
      strategy.createCoordinator?.({
        ...components,
        config,
        inbox: this.inbox,
        source: this.source,
        feeds: standard,
        admits: (peer) => connector.admitsSoon(peer),
        onInvalid,
      }) ?? {};
    const feeds = this.coordinator.feeds ?? standard;
    if (feeds === null) return;
    this.#releaseFeeds = feeds.hold();
    this.feeds = feeds;
    this.catchUp = new CatchUp(
      { ...components, inbox: this.inbox, log, feeds },
      {
        parameters: layout.size,
        onMentioned: onTold,
        onInvalid,
        onMoved: () => {
          this.#replicaSource.moved();
          this.source.logChanged();
        },
      },
    );
  }

  /** Peers that this one finds to do harm; nobody where all are trusted. */
  get accused(): readonly PeerName[] | undefined {
    return this.expulsions?.accused;
  }

  /** Whether updates pass between this peer and that neighbor, in any direction. */
  isInUse(peer: PeerName): boolean {
    return this.source.feeds(peer) || (this.feeds?.uses(peer) ?? false);
  }

  /** Updates published under the present origin. */
  get published(): number {
    return this.inbox.taken.get(this.#components.identity.origin);
  }

  /** Logs the update of a finished round, if it has one, and sends it to the subscribers. */
  endRound(frame: RoundOutput['frame']): void {
    const update = frame === null ? null : this.#publish(frame.sequence, frame.bytes);
    this.coordinator.roundEnded?.(update);
  }

  #publish(sequence: number, frame: Uint8Array): ArrivedFrame {
    const { origin } = this.#components.identity;
    const bytes = this.#signed(origin, frame);
    this.inbox.acceptOwn(origin, sequence, bytes);
    this.source.logGrew(origin);
    return { origin, bytes };
  }

  /** Whether any of the first so many updates of an origin is missing here; what this peer publishes itself never is. */
  lacks(origin: OriginKey, sequence: number): boolean {
    return origin !== this.#components.identity.origin && sequence > this.inbox.arrived.get(origin);
  }

  /** Somebody holds more updates of an origin than are here, of a peer that is gone perhaps, or of this one's former processes. */
  told(origin: OriginKey, sequence: number): void {
    const { identity } = this.#components;
    if (identity.isFormer(origin)) this.feeds?.follow(identity.peer);
    this.feeds?.told(origin, sequence);
  }

  /** Takes in what others publish. The replica stands at `vector`, or will once it runs. */
  open(vector: readonly (readonly [OriginKey, number])[]): void {
    const { identity } = this.#components;
    this.inbox.rebase(vector);
    // Who has subscribed already may stand below.
    this.source.logChanged();
    // What an earlier process published after its last checkpoint is in others' logs.
    if (vector.some(([origin]) => identity.isFormer(origin))) this.feeds?.follow(identity.peer);
    this.#releaseFeeds();
  }

  /** The replica runs: others may have it, and it another's. */
  begin(): void {
    this.#replicaRuns = true;
    this.catchUp?.start();
  }

  async stop(): Promise<void> {
    this.#replicaRuns = false;
    this.coordinator.stop?.();
    this.#replicaSource.stop();
    this.source.stop();
    await Promise.all([this.catchUp?.stop(), this.feeds?.stop()]);
  }

  #feeds(init: FeedRunnerInit, admits: (peer: PeerName) => boolean): Feeds {
    const components = { ...this.#components, inbox: this.inbox };
    if (this.fingerTable === null) return new DirectFeeds(components, init);
    return new GossipFeeds({ ...components, fingerTable: this.fingerTable }, { ...init, admits });
  }

  /** A replica that is being stopped answers no more. */
  async #snapshot() {
    const { replica, identity } = this.#components;
    try {
      return await replica.snapshot();
    } catch (error) {
      if (this.#replicaRuns) throw error;
      throw new MurmurError({ code: 'STREAM_CLOSED', peer: identity.peer, problem: 'the replica is stopped' });
    }
  }
}
