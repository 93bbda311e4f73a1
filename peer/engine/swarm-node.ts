import { type ExplainMismatch, Hello } from '../../protocols/hello/hello.ts';
import type { Network } from '../../protocols/network.ts';
import { servePaths } from '../../protocols/paths/paths.ts';
import { statusTopic } from '../../protocols/status/constants.ts';
import type { decodeStatus, PeerState, Status } from '../../protocols/status/messages.ts';
import { StatusBoard } from '../../protocols/status/status-board.ts';
import { manifestDigest, manifestDigests } from '../../src/config/run-identity.ts';
import { isGossip, type SwarmConfig } from '../../src/config/swarm-config.ts';
import type { Identity } from '../../src/sum/identity.ts';
import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import { rejectOnAbort } from '../../src/support/linked-abort.ts';
import type { Clock } from '../../src/system/clock.ts';
import { PeriodicTasks } from '../../src/system/periodic-tasks.ts';
import type { MemoryUse } from '../../src/system/process-memory.ts';
import { EventReporter } from '../events/event-reporter.ts';
import type { PeerEvent } from '../events/events.ts';
import { duplicateFailure } from '../exchange/duplicate-identity.ts';
import { Exchange, type ExchangeComponents, type ExchangeInit } from '../exchange/exchange.ts';
import { Connector } from '../membership/connector.ts';
import type { Member, MemberChange } from '../membership/member.ts';
import { Members } from '../membership/members.ts';
import { Neighbors } from '../membership/neighbors.ts';
import { PeerConflicts } from '../membership/peer-conflicts.ts';
import type { OwnShard } from '../membership/shard-assignment.ts';
import { SiteWeights } from '../membership/site-weights.ts';
import { SplitWatch } from '../membership/split-watch.ts';
import { Bottleneck } from '../progress/bottleneck.ts';
import { Counters } from '../progress/counters.ts';
import { DelayMeter } from '../progress/delay-meter.ts';
import { SwarmClock } from '../progress/swarm-clock.ts';
import { type Metrics, memberPaths, statusOf } from './metrics.ts';

/** The interval for failure detection and pending acknowledgments. It must be well below the shutdown timeout. */
const MEMBER_CHECK_MS = 1_000;

export interface SwarmNodeComponents
  extends Pick<ExchangeComponents, 'accumulator' | 'reader' | 'allocate' | 'pause' | 'prepare'> {
  readonly network: Network;
  readonly clock: Clock;
  /** Returns the memory use of this process. Omit it if another peer in the same process reports it. */
  readonly memory?: () => MemoryUse;
  /** Decodes received status messages. Defaults to `decodeStatus`. */
  readonly readStatus?: typeof decodeStatus;
}

export type ClientStatus = Pick<Status, 'confirmedAtSamples' | 'compressionStart' | 'conflict' | 'replica' | 'loop'>;

export interface SwarmNodeInit
  extends Pick<ExchangeInit, 'sendsReceipts' | 'createDelivery' | 'onArrival' | 'config' | 'logBytes'> {
  /** Replaces the default count of the swarm's samples. */
  readonly createSwarmClock?: ((members: Members, config: SwarmConfig) => SwarmClock) | undefined;
  readonly shard: OwnShard;
  readonly identity: Identity;
  /** The addresses of peers that are already in the run. */
  readonly join: readonly string[];
  /** See `HelloOptions`. */
  readonly job?: string | undefined;
  readonly emit: (event: PeerEvent) => void;
  /** The path of the peer's state, for use in messages. */
  readonly statePlace?: string | undefined;
  /** Returns the parts of the status message that depend on training. */
  readonly progress: () => ClientStatus &
    Pick<Status, 'capacity' | 'forwarder' | 'absentShards' | 'data'> & { readonly isStopped: boolean };
  readonly explainMismatch?: ExplainMismatch;
  /** Called after each status message from another peer. */
  readonly onStatus?: (from: PeerName) => void;
}

/** The network side of a peer: membership, status messages and the exchange of updates. */
export class SwarmNode {
  readonly reporter: EventReporter;
  readonly shard: OwnShard;
  readonly identity: Identity;
  readonly members: Members;
  readonly connector: Connector;
  readonly conflicts: PeerConflicts;
  readonly split: SplitWatch;
  readonly sites: SiteWeights;
  readonly exchange: Exchange;
  /** The components that hold the peer's counters and progress. */
  readonly metrics: Metrics;
  /** Timers that are canceled when the node stops. */
  readonly tasks: PeriodicTasks;
  readonly #init: SwarmNodeInit;
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #hello: Hello;
  readonly #neighbors: Neighbors;
  readonly #board: StatusBoard;
  /** Aborts if another process turns out to be running with this peer's identity. */
  readonly #duplicate = new AbortController();
  #state: PeerState = 'joining';

  constructor({ memory, readStatus, ...components }: SwarmNodeComponents, init: SwarmNodeInit) {
    const { network, clock } = components;
    const { config, shard, identity, emit } = init;
    this.#init = init;
    this.shard = shard;
    this.identity = identity;
    this.#network = network;
    this.#clock = clock;
    this.tasks = new PeriodicTasks(clock);
    // Suppress events after an identity clash.
    const emitUnlessDuplicate = (event: PeerEvent) => this.isDuplicate || emit(event);
    const reporter = new EventReporter(clock, { self: network.self, emit: emitUnlessDuplicate });
    this.reporter = reporter;
    const onInvalid = (peer: string, problem: string) => {
      reporter.invalid(peer, problem);
      this.connector.recordViolation(peer);
    };
    const gossips = isGossip(config);
    const onChange = (member: Member, state: MemberChange) => {
      reporter.member(member, state);
      // A new or returning peer has missed earlier status messages. In a gossip topology it waits for the next periodic
      // one, because an immediate reply from every peer would flood the network.
      if (!gossips && (state === 'joined' || state === 'back')) this.announce();
    };
    const members = new Members(clock, onChange, gossips);
    this.members = members;
    this.sites = new SiteWeights(members);
    this.conflicts = new PeerConflicts(
      { clock, members, reporter, expel: (peer) => this.connector.expel(peer) },
      { self: network.self, planned: config.peers, shard },
    );
    const lacks = (origin: OriginKey, sequence: number) => this.exchange.lacks(origin, sequence);
    this.split = new SplitWatch({ network, clock, members, reporter, lacks });
    const hello = new Hello({ network, clock }, manifestDigests(config.manifest), {
      explain: init.explainMismatch,
      job: init.job,
    });
    const connector = new Connector(
      { network, clock, members, hello },
      {
        dialsAll: !gossips,
        lacks,
        onAdmitted: (peer) => {
          this.exchange.feeds.follow(peer);
          // A status that arrived before the handshake takes effect only now.
          init.onStatus?.(peer);
        },
        onMentioned: (origin, sequence) => this.exchange.onMissing(origin, sequence),
        onRefused: (peer, error) => reporter.warnOfFailure(error, `rejected peer ${peer}`),
        onOutOfReach: (peer) => reporter.unreachable(members.get(peer)!),
        onBanned: (peer) =>
          reporter.warn('PEER_SHUNNED', `temporarily banned peer ${peer} for sending invalid messages`),
      },
    );
    this.#hello = hello;
    this.connector = connector;
    const swarm = init.createSwarmClock?.(members, config) ?? new SwarmClock(members, config.limits.samples);
    const meters = {
      delays: new DelayMeter(),
      counters: new Counters(),
      bottleneck: new Bottleneck(members),
      memory: memory ?? null,
    };
    const onDuplicate = () => this.#duplicate.abort(duplicateFailure(init.statePlace));
    this.exchange = new Exchange(
      { ...components, identity, members, connector, swarm, reporter, delays: meters.delays },
      { ...init, onInvalid, onDuplicate, announce: () => this.announce() },
    );
    this.#neighbors = new Neighbors(
      { network, clock, members, dialer: connector.dialer, exchange: this.exchange },
      config.peers,
    );
    this.#board = new StatusBoard(
      { network, clock },
      {
        topic: statusTopic(manifestDigest(config.manifest)),
        compose: () => this.#status(),
        peers: () => members.contributing(),
        isAdmitted: (peer) => members.get(peer) !== undefined,
        receive: (from, status) => {
          connector.onStatus(from, status);
          this.conflicts.onStatus(from, this.#state);
          init.onStatus?.(from);
        },
        decode: readStatus,
        // A peer of another version shares the topic until the handshake refuses it, which is reported on its own.
        onInvalid: (peer, problem) =>
          members.get(peer) === undefined ? connector.recordViolation(peer) : onInvalid(peer, problem),
      },
    );
    const { inbox, log, feeds } = this.exchange;
    this.metrics = { network, members, split: this.split, inbox, log, feeds, swarm, ...meters };
  }

  /** Whether another process is running with this peer's identity. */
  get isDuplicate(): boolean {
    return this.#duplicate.signal.aborted;
  }

  /** Settles like `life`, or rejects with STATE_UNUSABLE as soon as an identity clash is detected. */
  unlessDuplicate<T>(life: Promise<T>): Promise<T> {
    // After an identity clash, stopping the components makes the unfinished run fail. Ignore that error.
    life.catch(() => {});
    return Promise.race([life, rejectOnAbort(this.#duplicate.signal)]);
  }

  /**
   * Registers the protocols, binds the listening addresses and starts sending status messages. Throws ADDRESS_UNAVAILABLE.
   *
   * @param details Extra fields of the `listening` event.
   */
  async listen(details: Pick<Extract<PeerEvent, { type: 'listening' }>, 'run'> = {}): Promise<void> {
    const { config, shard } = this.#init;
    servePaths(this.#network, () => ({ shard: shard.known, members: memberPaths(this.metrics) }));
    this.#hello.start();
    this.connector.start();
    this.exchange.start();
    this.#board.subscribe();
    await this.#network.start();
    const { addresses } = this.#network;
    const manifest = manifestDigest(config.manifest);
    this.reporter.emit({ type: 'listening', manifest, shard: shard.known, addresses, ...details });
    this.#board.start();
    this.tasks.every(MEMBER_CHECK_MS, () => this.#checkMembers());
  }

  /** Changes the peer's state and announces it to the swarm. */
  enter(state: PeerState): void {
    this.#state = state;
    this.announce();
    this.members.changes.notify();
  }

  /** Broadcasts this peer's status message now. */
  announce(): void {
    this.#board.announce();
  }

  /** Sends the last status message. */
  leave(): void {
    this.#state = 'left';
    this.#board.stop();
  }

  /** Stops all protocols. The caller stops the network afterward. */
  async stop(): Promise<void> {
    this.tasks.stop();
    this.#state = 'left';
    this.#board.stop(!this.isDuplicate);
    this.connector.stop();
    await this.exchange.stop();
  }

  #checkMembers(): void {
    this.members.detectFailures();
    if (this.#state !== 'left') this.split.check();
    if (this.#state !== 'joining') this.exchange.bases?.check(this.split.unreachable().map(({ name }) => name));
    // While the peer is joining, the bootstrap dials the join addresses.
    this.#neighbors.maintain(this.#state === 'joining' ? [] : this.#init.join);
    // Send pending acknowledgments, because a peer that is shutting down waits for them.
    this.exchange.inbox.acknowledge();
  }

  #status(): Status {
    const { published, fingerTable, accused } = this.exchange;
    const { identity, shard } = this.#init;
    const { isStopped, ...progress } = this.#init.progress();
    const { dataDigest } = this.conflicts;
    const fields = { origin: identity.origin, state: this.#state, shard: shard.known, published, ...progress };
    const status = statusOf(
      this.metrics,
      { ...fields, dataDigest, accused, siteSamples: this.sites.samples },
      { stopped: isStopped || this.#state === 'left', isDirect: fingerTable === null },
    );
    return { ...status, sentAtMs: this.#clock.nowMs() };
  }
}
