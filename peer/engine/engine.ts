import { isGossip } from '../../src/config/swarm-config.ts';
import { peerOf } from '../../src/sum/origin.ts';
import type { AccumulatorHost } from '../accumulator/accumulator-host.ts';
import type { SumCheck } from '../accumulator/vectors/accumulator-snapshots.ts';
import type { CheckpointStore } from '../checkpoint/checkpoint-store.ts';
import { DataAccount } from '../data/data-account.ts';
import type { OwnLoopRun } from '../events/events.ts';
import { Forwarder } from '../forwarding/forwarder.ts';
import { ForwarderChoice } from '../forwarding/forwarder-choice.ts';
import { ShardCoverage } from '../membership/shard-coverage.ts';
import { SiteAbsences } from '../membership/site-absences.ts';
import type { Completeness } from '../membership/split-watch.ts';
import { RoundPlanner, type RoundPlannerInit } from '../planner/round-planner.ts';
import { SendAllowance } from '../planner/send-allowance.ts';
import { Checkpointer, DEFAULT_CHECKPOINT_SECONDS, type RunIdentity } from './checkpointer.ts';
import { Completion, type FinishOptions, type FinishReason } from './completion.ts';
import { RoundDriver } from './round-driver.ts';
import { type StartupHooks, startUp } from './startup.ts';
import { type ClientStatus, SwarmNode, type SwarmNodeComponents, type SwarmNodeInit } from './swarm-node.ts';
import { Uplink } from './uplink.ts';

export interface EngineComponents extends SwarmNodeComponents {
  readonly accumulator: AccumulatorHost;
  /** See `BootstrapComponents`. */
  readonly arePeersStarting?: (() => boolean) | undefined;
  /** Stores the peer's checkpoints. If omitted, no checkpoints are written. */
  readonly checkpoints?: CheckpointStore | undefined;
  /** Awaited between the slices of long work, so that the network can run. */
  readonly yieldThread: () => Promise<void>;
}

export interface EngineInit extends Omit<SwarmNodeInit, 'sendsReceipts' | 'statePlace' | 'progress' | 'onArrival'> {
  readonly run: RunIdentity;
  readonly planning: Omit<RoundPlannerInit, 'parameters' | 'batchSize' | 'logBytes' | 'isGossip'>;
  /** The interval between checkpoints. Defaults to `DEFAULT_CHECKPOINT_SECONDS`. */
  readonly checkpointSeconds?: number | undefined;
  /** Returns the client's part of the status message. */
  readonly status: () => ClientStatus;
}

/**
 * One peer of a swarm, whatever trains on it. A client calls `join`, reports each round of local steps to `rounds`, and
 * ends with `finish` or `leave`. The clock, the network, the disk and the accumulator are injected, so the same code also runs
 * in the simulator. See ARCHITECTURE.md.
 */
export class Engine {
  readonly node: SwarmNode;
  readonly rounds: RoundDriver;
  readonly planner: RoundPlanner;
  readonly uplink: Uplink;
  readonly checkpoints: Checkpointer;
  readonly coverage: ShardCoverage;
  readonly data: DataAccount;
  readonly absences: SiteAbsences;
  readonly #components: EngineComponents;
  readonly #init: EngineInit;
  readonly #completion: Completion;
  readonly #forwarder: Forwarder;
  readonly #choice: ForwarderChoice;
  #isFinishing = false;

  constructor(components: EngineComponents, init: EngineInit) {
    const { network, clock, accumulator, checkpoints: store = null, yieldThread: pause } = components;
    const { config, planning, run, shard, identity, checkpointSeconds = DEFAULT_CHECKPOINT_SECONDS } = init;
    const node = new SwarmNode(components, {
      ...init,
      sendsReceipts: planning.pinned === undefined || planning.measuresLink === true,
      statePlace: store?.place,
      onArrival: (origin, { to, publishedAtMs }, bytes) => {
        this.#forwarder.arrived(origin, to, bytes);
        // In gossip, the delay grows with the number of hops, and says little about the downlink.
        if (!isGossip(config))
          this.node.metrics.bottleneck.arrived(peerOf(origin), { publishedAtMs, bytes }, clock.nowMs());
      },
      progress: () => ({
        ...init.status(),
        // A split that heals late leaves a merge to publish.
        isStopped: this.#completion.isStopped && !this.rounds.hasWork,
        capacity: this.planner.announcedCapacity,
        forwarder: this.planner.forwarder?.name,
        absentShards: this.#isFinishing ? this.#absentShards() : undefined,
        data: this.data.status,
      }),
    });
    const { metrics, reporter, exchange } = node;
    const parameters = config.layout.size;
    const logBytes = exchange.log.maxBytes;
    const { source } = exchange;
    const forwarder = new Forwarder(
      { network, clock, source },
      {
        budget: planning.budget,
        capacity: () => this.planner.announcedCapacity,
        admits: (peer) => node.connector.admits(peer),
        onInvalid: reporter.invalid,
      },
    );
    const planner = new RoundPlanner(
      { ...metrics, clock, reporter, source, budget: () => forwarder.ownBudget },
      { ...planning, parameters, batchSize: config.batchSize, logBytes, isGossip: exchange.fingerTable !== null },
    );
    const absences = new SiteAbsences({ members: node.members, shard, steps: () => this.steps }, config);
    const data = new DataAccount(node, {
      shares: config.peers,
      batchSize: config.batchSize,
      isTrusted: config.maxUpdateNorm === null,
    });
    const checkpoints = new Checkpointer(
      { ...metrics, clock, accumulator, store, reporter, pause, absences, data, bases: exchange.bases },
      { run, peer: identity.peer, shard, parameters, everyMs: 1000 * checkpointSeconds },
    );
    const allowance = new SendAllowance(clock, { budget: planning.budget, logBytes });
    this.node = node;
    this.data = data;
    this.planner = planner;
    this.uplink = new Uplink({ node, clock, planner, allowance }, parameters);
    this.rounds = new RoundDriver(
      { node, clock, host: accumulator, planner, uplink: this.uplink, checkpoints, absences },
      config,
    );
    this.#components = components;
    this.#init = init;
    this.checkpoints = checkpoints;
    this.coverage = new ShardCoverage({
      members: node.members,
      shard,
      samplesOfOthers: () => metrics.swarm.ofOthers(),
    });
    this.#completion = new Completion({ node, clock, rounds: this.rounds }, config.peers);
    this.#forwarder = forwarder;
    this.absences = absences;
    const onChange = () => {
      reporter.emit({ type: 'forwarding', forwarder: planner.forwarder?.name ?? null });
      node.announce();
    };
    this.#choice = new ForwarderChoice(
      { network, clock, members: node.members, exchange, planner },
      { isStopped: () => this.#completion.isStopped, onChange, onInvalid: reporter.invalid },
    );
  }

  /** The optimizer steps that this peer has taken, including those before any restart. */
  get steps(): number {
    return Math.floor(this.node.metrics.swarm.own / this.#init.config.batchSize);
  }

  /**
   * Starts the accumulator, waits for the planned peers, and catches up with them. Throws ADDRESS_UNAVAILABLE, JOIN_FAILED,
   * MANIFEST_MISMATCH, STATE_UNUSABLE, or any error from `AccumulatorHost.start`.
   *
   * @param details Extra fields of the `listening` event.
   */
  async join(hooks: StartupHooks, signal: AbortSignal, details?: { readonly run: OwnLoopRun }): Promise<void> {
    const { node } = this;
    this.#components.accumulator.addListener({ onCoded: (ms) => this.rounds.coded(ms) });
    this.#forwarder.start();
    await node.listen(details);
    await startUp(
      { ...this.#components, node, checkpoints: this.checkpoints },
      { ...this.#init, ...hooks, sumsSteps: !this.planner.isPinned, absorb: () => this.rounds.absorb(), signal },
    );
    this.coverage.begin(this.#init.config.peers);
    this.rounds.onJoined();
    if (node.members.contributing() < this.#init.config.peers)
      node.exchange.bases?.onStartedShort(Array.from(node.metrics.swarm.ofOthers(), ([name]) => name));
    // An untrusted forwarder could withhold updates, and in gossip every peer forwards already.
    const mayForward = this.#init.config.maxUpdateNorm === null && node.exchange.fingerTable === null;
    if (mayForward && !this.planner.isPinned) void this.#choice.run();
  }

  /**
   * Switches to a new origin and keeps all updates. This is required before returning to an earlier `PeerState`,
   * because other peers ignore a backward state change within one origin.
   */
  async renewOrigin(): Promise<void> {
    const { accumulator } = this.#components;
    const { identity, exchange } = this.node;
    const next = identity.drawOrigin();
    const { bytes: snapshot, vector } = await accumulator.snapshot();
    const abandoned = { above: exchange.published, updates: [], next };
    await accumulator.adopt({ snapshot, vector, replay: [], abandoned });
    identity.become(next);
  }

  /** Takes the result of a fingerprint check. If the shared sum is corrupt, replaces it with another peer's snapshot. */
  heal({ fingerprintHolds }: Pick<SumCheck, 'fingerprintHolds'>): void {
    if (fingerprintHolds) return;
    const problem = 'the shared weights are corrupt: their fingerprint does not match the applied updates';
    this.node.reporter.warn('REPLICA_DRIFTED', problem);
    this.node.exchange.catchUp.heal();
  }

  /** Ends the run together with the other peers. See `Completion.finish`. */
  async finish(options: FinishOptions): Promise<Completeness> {
    this.#isFinishing = true;
    const completeness = await this.#completion.finish(options);
    this.absences.markAbsent(this.#completion.abandoned);
    if (completeness.complete) this.node.exchange.bases?.dropHealed();
    return completeness;
  }

  /** Returns to training after `finish`. */
  resume(): void {
    this.#isFinishing = false;
    this.#completion.resume();
  }

  /**
   * Returns the shards whose data the final model lacks, in ascending order. Call after `finish`.
   *
   * @param sharesData Whether every peer seems to have all the data. Sites that differ prove that wrong.
   */
  missingShards(sharesData = false): number[] {
    if (sharesData) return this.absences.doSitesDiffer ? this.withoutExpelled(this.absences.forgotten()) : [];
    // A peer has no record of its own absence, so it adds what trusted peers have announced.
    const others = this.#init.config.maxUpdateNorm === null ? [...this.node.members.all()] : [];
    const announced = others.flatMap(({ status }) => status?.absentShards ?? []);
    return [...new Set([...this.#absentShards(), ...announced])].sort((a, b) => a - b);
  }

  #absentShards(): number[] {
    return this.withoutExpelled([...this.coverage.missing(), ...this.absences.forgotten()]);
  }

  /** The model is meant to lack what an expelled peer has taught it. */
  withoutExpelled(shards: readonly number[]): number[] {
    const expelled = this.node.exchange.expulsions?.shards ?? [];
    return shards.filter((shard) => !expelled.includes(shard));
  }

  /** Leaves while the other peers keep training. See `Completion.leave`. */
  leave(reason: FinishReason | null, isAnnounced: boolean): Promise<Completeness> {
    // The receivers acknowledge the last updates only to the node that sent them.
    this.#choice.stop();
    return this.#completion.leave(reason, isAnnounced);
  }

  /** Stops all tasks, closes all connections, and waits until the last checkpoint is written. */
  async stop(): Promise<void> {
    this.rounds.stop();
    this.#choice.stop();
    this.#forwarder.stop();
    try {
      await this.node.stop();
    } finally {
      await Promise.all([this.#components.network.stop(), this.checkpoints.written()]);
    }
  }
}
