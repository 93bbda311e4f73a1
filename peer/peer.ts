import { Hello } from '../protocols/hello/hello.ts';
import type { Network } from '../protocols/network.ts';
import { statusTopic } from '../protocols/status/constants.ts';
import type { decodeStatus, PeerState, Status } from '../protocols/status/messages.ts';
import { StatusBoard } from '../protocols/status/status-board.ts';
import type { UpdateReader } from '../protocols/updates/update-reader.ts';
import { manifestDigest, manifestDigests } from '../src/run-identity.ts';
import type { Identity } from '../src/sum/identity.ts';
import type { Clock } from '../src/support/clock.ts';
import { isFailure } from '../src/support/errors.ts';
import { rejectOnAbort } from '../src/support/linked-abort.ts';
import { PeriodicTasks } from '../src/support/periodic-tasks.ts';
import type { SwarmConfig } from '../src/swarm-config.ts';
import { isGossip } from '../src/swarm-config.ts';
import type { CheckpointStore } from './checkpoint/checkpoint-format.ts';
import { Checkpointer, DEFAULT_CHECKPOINT_SECONDS } from './checkpoint/checkpointer.ts';
import { Completion } from './completion.ts';
import { EventReporter } from './events/event-reporter.ts';
import type { MemoryUse, PeerEvent, PeerReport } from './events/events.ts';
import { duplicateFailure } from './exchange/duplicate-identity.ts';
import { Exchange } from './exchange/exchange.ts';
import { isSynchronous } from './exchange/strategy.ts';
import { Connector } from './membership/connector.ts';
import type { Member, MemberChange } from './membership/member.ts';
import { Members } from './membership/members.ts';
import { Neighbors } from './membership/neighbors.ts';
import { PeerConflicts } from './membership/peer-conflicts.ts';
import type { OwnShard } from './membership/shard-assignment.ts';
import { type Metrics, progressIntervalMs, reportOf, statusOf } from './metrics.ts';
import { Counters } from './progress/counters.ts';
import { DelayMeter } from './progress/delay-meter.ts';
import { EvaluationPlan } from './progress/evaluation-plan.ts';
import { SwarmClock } from './progress/swarm-clock.ts';
import type { ReplicaHost, ReplicaScores, SavedModel } from './replica/hosts/replica-host.ts';
import { RoundLoop } from './round-loop.ts';
import { Scoreboard } from './scoreboard.ts';
import { startUp } from './startup.ts';
import { strategyOf } from './strategies.ts';

/** The interval for failure detection and pending acknowledgments. It must be well below the shutdown timeout. */
const MEMBER_CHECK_MS = 1_000;

export interface PeerComponents {
  readonly network: Network;
  readonly clock: Clock;
  readonly replica: ReplicaHost;
  /** Returns the memory use of this process. Omit it if another peer in the same process reports it. */
  readonly memory?: () => MemoryUse;
  /** Stores the peer's checkpoints. If omitted, no checkpoints are written. */
  readonly checkpoints?: CheckpointStore;
  /** Decodes received updates. Peers in one process can share a reader. Defaults to a new reader. */
  readonly reader?: UpdateReader;
  /** Decodes received status messages. Defaults to `decodeStatus`. */
  readonly readStatus?: typeof decodeStatus;
}

export interface PeerInit {
  readonly config: SwarmConfig;
  readonly shard: OwnShard;
  readonly identity: Identity;
  /** The addresses of peers that are already in the run. */
  readonly join: readonly string[];
  readonly emit: (event: PeerEvent) => void;
  /** Abort this signal to stop the peer early. */
  readonly signal: AbortSignal;
  /** The memory limit of the update log. Defaults to `defaultLogBytes`. */
  readonly logBytes?: number | undefined;
  /** The interval between checkpoints. Defaults to `DEFAULT_CHECKPOINT_SECONDS`. */
  readonly checkpointSeconds?: number | undefined;
}

/**
 * One peer of a swarm. This class runs on the network thread, connects the peer's components, and drives its life
 * cycle: start up, train, shut down. The clock, the network and the replica are injected, so the same code also runs in
 * the simulator.
 */
export class Peer {
  readonly #init: PeerInit;
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #replica: ReplicaHost;
  readonly #reporter: EventReporter;
  readonly #members: Members;
  readonly #connector: Connector;
  readonly #neighbors: Neighbors;
  readonly #exchange: Exchange;
  readonly #checkpoints: Checkpointer;
  readonly #completion: Completion;
  readonly #loop: RoundLoop;
  readonly #board: StatusBoard;
  readonly #plan: EvaluationPlan;
  /** The components that hold the peer's counters and progress. */
  readonly metrics: Metrics;
  readonly #scoreboard: Scoreboard;
  readonly #overtime = new AbortController();
  readonly #tasks: PeriodicTasks;
  readonly #conflicts: PeerConflicts;
  /** Aborts if another process turns out to be running with this peer's identity. */
  readonly #duplicate = new AbortController();
  #state: PeerState = 'joining';

  /** Registers protocol handlers on the network. Nothing starts until `run` is called. Throws CONFIG_INVALID. */
  constructor({ network, clock, replica, memory, checkpoints, reader, readStatus }: PeerComponents, init: PeerInit) {
    const { config, shard, identity, emit } = init;
    const strategy = strategyOf(config.exchange);
    this.#init = init;
    this.#network = network;
    this.#clock = clock;
    this.#tasks = new PeriodicTasks(clock);
    this.#replica = replica;
    // Suppress events after an identity clash.
    const emitUnlessDuplicate = (event: PeerEvent) => this.#duplicate.signal.aborted || emit(event);
    const reporter = new EventReporter(clock, { self: network.self, emit: emitUnlessDuplicate });
    this.#reporter = reporter;
    const onInvalid = (peer: string, problem: string) => {
      reporter.invalid(peer, problem);
      this.#connector.recordViolation(peer);
    };
    const gossips = isGossip(config);
    const onChange = (member: Member, state: MemberChange) => {
      reporter.member(member, state);
      // A new or returning peer has missed earlier status messages. In a gossip topology it waits for the next periodic
      // one, because an immediate reply from every peer would flood the network.
      if (!gossips && (state === 'joined' || state === 'back')) this.#board.announce();
    };
    this.#members = new Members(clock, onChange, gossips);
    const members = this.#members;
    this.#conflicts = new PeerConflicts(members, reporter, { planned: config.peers, shard });
    this.#connector = new Connector(
      { network, clock, members, hello: new Hello({ network, clock }, manifestDigests(config.manifest)) },
      {
        dialsAll: !gossips,
        lacks: (origin, sequence) => this.#exchange.lacks(origin, sequence),
        onAdmitted: (peer) => this.#exchange.feeds?.follow(peer),
        onMentioned: (origin, sequence) => this.#exchange.onMissing(origin, sequence),
        onRefused: (peer, error) => reporter.warn(error.code, `rejected peer ${peer}: ${error.message}`),
        onOutOfReach: (peer) => reporter.unreachable(members.get(peer)!),
        onBanned: (peer) =>
          reporter.warn('PEER_SHUNNED', `temporarily banned peer ${peer} for sending invalid messages`),
      },
    );
    const swarm = new SwarmClock(members, strategy.isShared ? null : config.peers, config.limits.samples);
    const meters = { delays: new DelayMeter(), counters: new Counters(), memory: memory ?? null };
    const connector = this.#connector;
    const onDuplicate = () => this.#duplicate.abort(duplicateFailure(checkpoints?.place));
    this.#exchange = new Exchange(
      { network, clock, replica, identity, members, connector, swarm, reporter, reader, delays: meters.delays },
      { config, strategy, logBytes: init.logBytes, onInvalid, onDuplicate, announce: () => this.#board.announce() },
    );
    this.#neighbors = new Neighbors(
      { network, clock, members, dialer: connector.dialer, exchange: this.#exchange },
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
          this.#connector.onStatus(from, status);
          this.#conflicts.checkData(from);
        },
        decode: readStatus,
        onInvalid,
      },
    );
    const { inbox, log, feeds } = this.#exchange;
    this.#plan = new EvaluationPlan(config, isSynchronous(strategy, config.exchange));
    this.metrics = { network, members, inbox, log, feeds, swarm, ...meters };
    this.#scoreboard = new Scoreboard(this.metrics, reporter, config.target);
    this.#checkpoints = new Checkpointer(
      { clock, replica, store: checkpoints ?? null, swarm, counters: meters.counters, reporter },
      {
        manifest: config.manifest,
        peer: identity.peer,
        shard,
        parameters: config.layout.size,
        everyMs: 1000 * (init.checkpointSeconds ?? DEFAULT_CHECKPOINT_SECONDS),
      },
    );
    const parts = { ...this.metrics, clock, replica, exchange: this.#exchange, plan: this.#plan, reporter };
    this.#loop = new RoundLoop(
      { ...parts, checkpoints: this.#checkpoints },
      {
        config,
        strategy,
        identity,
        overtime: this.#overtime.signal,
        signal: init.signal,
        onScores: (...scored) => this.#scored(...scored),
      },
    );
    this.#completion = new Completion(
      { ...parts, loop: this.#loop },
      {
        planned: config.peers,
        signal: init.signal,
        scoreboard: this.#scoreboard,
        enter: (state) => this.#enter(state),
        announce: () => this.#board.announce(),
        onScores: (...scored) => this.#scored(...scored),
        leave: () => this.#leave(),
      },
    );
  }

  /**
   * Joins the swarm, trains until the run ends, and returns the final report. All components are stopped before this
   * method returns or throws. Throws ADDRESS_UNAVAILABLE, JOIN_FAILED, MANIFEST_MISMATCH, STATE_UNUSABLE, or any error
   * from `ReplicaHost.start`.
   */
  async run(): Promise<PeerReport> {
    const { config } = this.#init;
    const cancel = this.#clock.after(config.limits.seconds * 1000, () => this.#overtime.abort());
    const life = this.#live();
    try {
      return await Promise.race([life, rejectOnAbort(this.#duplicate.signal)]);
    } finally {
      // After an identity clash, stopping the components makes the unfinished run fail. Ignore that error.
      life.catch(() => {});
      cancel();
      this.#tasks.stop();
      this.#state = 'left';
      this.#board.stop(!this.#duplicate.signal.aborted);
      this.#connector.stop();
      try {
        await this.#exchange.stop();
      } finally {
        await Promise.all([this.#network.stop(), this.#replica.stop(), this.#checkpoints.written()]);
      }
    }
  }

  async #live(): Promise<PeerReport> {
    const { config, join, shard, signal } = this.#init;
    await this.#network.start();
    const { addresses } = this.#network;
    this.#reporter.emit({
      type: 'listening',
      manifest: manifestDigest(config.manifest),
      shard: shard.known,
      addresses,
    });
    this.#board.start();
    this.#tasks.every(MEMBER_CHECK_MS, () => this.#checkMembers());
    const own = { ...this.metrics, clock: this.#clock, exchange: this.#exchange, checkpoints: this.#checkpoints };
    const others = { connector: this.#connector, conflicts: this.#conflicts };
    await startUp(
      { ...own, ...others, replica: this.#replica, reporter: this.#reporter },
      {
        config,
        join,
        shard,
        onSettled: (number) => this.#plan.begin(number),
        enter: (state) => this.#enter(state),
        absorb: () => this.#loop.absorb(),
        signal: AbortSignal.any([signal, this.#overtime.signal]),
      },
    );
    this.#tasks.every(progressIntervalMs(config.peers), () => this.#scoreboard.progress());
    const { scores, saved } = await this.#completion.run().catch((error) => this.#fail(error));
    const { file, replicaBytes } = saved;
    const denseBytes = 4 * config.totalParameters;
    const rest = { file, replicaBytes, denseBytes, invalidMessages: this.#reporter.invalidMessages };
    const report = reportOf(this.metrics, scores, await this.#replica.sumState(), rest);
    this.#reporter.emit({ type: 'finished', report });
    return report;
  }

  /** Saves the last good model and rethrows the error. The other peers keep training. */
  async #fail(error: unknown): Promise<never> {
    // After an identity clash, the components have already stopped and the model file belongs to the other process.
    if (this.#duplicate.signal.aborted) throw error;
    if (isFailure(error, 'TRAINING_DIVERGED')) this.#reporter.warn(error.code, `stopped training: ${error.message}`);
    // If saving fails too, the first error is the one to report.
    const saved = await this.#completion.abandon().catch(() => null);
    if (saved?.file) this.#reporter.warn('LAST_GOOD_MODEL', `saved the last good model to ${saved.file}`);
    throw error;
  }

  #checkMembers(): void {
    this.#members.detectFailures();
    // While the peer is joining, the bootstrap dials the join addresses.
    this.#neighbors.maintain(this.#state === 'joining' ? [] : this.#init.join);
    // Send pending acknowledgments, because a peer that is shutting down waits for them.
    this.#exchange.inbox.acknowledge();
    this.#conflicts.checkShards(this.#clock.nowMs());
  }

  async #leave(): Promise<SavedModel> {
    this.#state = 'left';
    this.#board.stop();
    await this.#checkpoints.saveNow();
    const saved = await this.#replica.saveModel();
    if (saved.problem !== undefined) this.#reporter.warn('REPLICA_NOT_WRITTEN', saved.problem);
    return saved;
  }

  #scored(scores: ReplicaScores, swarmSamples: number): void {
    this.#scoreboard.scored(scores, swarmSamples);
    if (!scores.fingerprintHolds) this.#exchange.catchUp?.heal();
    // Announce the result now, because other peers are waiting for confirmation of the target.
    if (scores.whole) this.#board.announce();
  }

  #enter(state: PeerState): void {
    this.#state = state;
    this.#board.announce();
    this.#members.changes.notify();
  }

  #status(): Status {
    const { published, fingerTable, accused } = this.#exchange;
    const { identity, shard } = this.#init;
    const { confirmedAtSamples } = this.#plan;
    const { dataDigest } = this.#conflicts;
    const stopped = this.#completion.isStopped || this.#state === 'left';
    const fields = { origin: identity.origin, state: this.#state, shard: shard.known, published, confirmedAtSamples };
    const status = statusOf(
      this.metrics,
      { ...fields, dataDigest, accused },
      { stopped, isDirect: fingerTable === null },
    );
    return { ...status, sentAtMs: this.#clock.nowMs() };
  }
}
