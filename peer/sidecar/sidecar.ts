import { createHash } from 'node:crypto';
import type { Network } from '../../protocols/network.ts';
import type { Description, Launch, RegionName } from '../../protocols/tensors/messages.ts';
import { serveTensors } from '../../protocols/tensors/tensor-source.ts';
import type { Identity } from '../../src/sum/identity.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import type { Clock } from '../../src/support/clock.ts';
import type { Disk } from '../../src/support/disk.ts';
import { linkedAbort, rejectOnAbort } from '../../src/support/linked-abort.ts';
import type { CreateSpool } from '../../src/support/spool.ts';
import { peerRandom, type SwarmConfig } from '../../src/swarm-config.ts';
import { RoundPlanner } from '../controller/round-planner.ts';
import type { MemoryUse, OwnLoopRun, PeerEvent, PeerReport } from '../events/events.ts';
import type { OwnShard } from '../membership/shard-assignment.ts';
import { progressIntervalMs, progressOf, reportOf } from '../metrics.ts';
import { SwarmNode } from '../swarm-node.ts';
import { BackgroundExchange } from './background-exchange.ts';
import { explainMismatch } from './explain-mismatch.ts';
import { FinalAverage } from './final-average.ts';
import { LoopCheckpointer } from './loop-checkpointer.ts';
import { LoopCompletion, type Outcome } from './loop-completion.ts';
import { LoopPriority } from './loop-priority.ts';
import { type StartSource, startLoop } from './loop-startup.ts';
import { LoopStatusBoard } from './loop-status.ts';
import { LoopSync } from './loop-sync.ts';
import { LoopWeights } from './loop-weights.ts';
import type { ModelLayout, ModelTensor } from './model-layout.ts';
import { RoundPublisher } from './round-publisher.ts';
import { SendAllowance } from './send-allowance.ts';
import { SharedTensors } from './shared-tensors.ts';
import { StreamedReplica } from './streamed-replica.ts';

const CHECKPOINT_CHECK_MS = 1_000;

export interface SidecarComponents {
  readonly network: Network;
  readonly clock: Clock;
  readonly disk: Disk;
  readonly createSpool: CreateSpool;
  readonly memory?: () => MemoryUse;
}

export interface SidecarInit {
  readonly config: SwarmConfig;
  readonly model: ModelLayout;
  readonly run: OwnLoopRun;
  /** The name of the loop's framework, for the `ready` event. */
  readonly framework: string;
  readonly launch: Launch;
  /** False if the loop keeps its buffers local, and so has not listed them. */
  readonly broadcastsBuffers: boolean;
  readonly shard: OwnShard;
  readonly identity: Identity;
  readonly join: readonly string[];
  /** The limit on the average upload rate in bytes per second, or null for none. */
  readonly budget: number | null;
  /** The memory limit of the update log. */
  readonly logBytes: number;
  /** The folder for checkpoints, or null to write none. */
  readonly state: string | null;
  readonly emit: (event: PeerEvent) => void;
}

export interface Activity {
  readonly step: number;
  /** The steps that this process has synced. */
  readonly localSteps: number;
  readonly blockedMs: number;
  readonly bytesSent: number;
  /** Includes this peer. */
  readonly peersInReach: number;
}

/** How a run ended for one sidecar. */
export interface SidecarResult {
  readonly report: PeerReport;
  /** Whether every peer that has not exited could be reached, and holds the same model. */
  readonly isComplete: boolean;
  /** See `Outcome`. */
  readonly isMain: boolean;
}

/**
 * A peer that serves a user's own training loop. The loop drives it: it uploads its initial tensors, calls `join`, syncs
 * every few steps, and ends with `finish` or `leave`. In between, the sidecar exchanges updates on its own.
 */
export class Sidecar {
  readonly tensors: SharedTensors;
  readonly weights: LoopWeights;
  readonly sync: LoopSync;
  readonly status: LoopStatusBoard;
  readonly #components: SidecarComponents;
  readonly #init: SidecarInit;
  readonly #node: SwarmNode;
  readonly #replica: StreamedReplica;
  readonly #background: BackgroundExchange;
  readonly #completion: LoopCompletion;
  readonly #checkpoints: LoopCheckpointer | null;
  /** Aborts with the first error of a background task. */
  readonly #failure = new AbortController();
  readonly #stop = new AbortController();
  /** The latest values that the loop has logged under the standard names. */
  #scores: { loss?: number; accuracy?: number } = {};

  /** Registers protocol handlers on the network. Nothing starts until `join` is called. */
  constructor(components: SidecarComponents, init: SidecarInit) {
    const { network, clock, createSpool } = components;
    const { config, model, identity, budget, logBytes, state, launch } = init;
    const parameters = config.layout.size;
    const priority = new LoopPriority(clock);
    const { pause } = priority;
    const replica = new StreamedReplica({ clock, createSpool, pause }, config, identity.origin);
    const node = new SwarmNode(
      { ...components, replica, reader: replica, allocate: createSpool, pause: priority.afterSync },
      {
        ...init,
        strategy: { isShared: true, isAdaptive: true },
        statePlace: state ?? undefined,
        progress: () => ({ confirmedAtSamples: null, isStopped: this.#completion.isStopped, loop: this.status.status }),
        explainMismatch: (peer) => explainMismatch(components, peer, { name: launch.name, layout: config.layout }),
        onStatus: (from) => this.status.check(from),
      },
    );
    const tensors = new SharedTensors(model, createSpool);
    const status = new LoopStatusBoard(node);
    const { members, split, reporter, exchange, metrics } = node;
    const planner = new RoundPlanner(
      { clock, members, split, reporter, source: exchange.source, delays: metrics.delays },
      { parameters, budget, logBytes, isCodingBlocking: false },
    );
    const random = peerRandom(config.seed, init.shard.known ?? 0).fork('selection');
    const publisher = new RoundPublisher({ node, clock, replica: replica.replica }, config, random);
    const allowance = new SendAllowance(clock, { budget, logBytes });
    const checkpoint = async () => this.#checkpoints?.save(false);
    const background = new BackgroundExchange(
      { node, clock, replica, publisher, planner, allowance, pause, checkpoint },
      config,
    );
    const weights = new LoopWeights(model.trainable, replica.replica, () => tensors.regions.start!);
    const average = new FinalAverage({ node, clock, weights, background }, parameters);
    const describe = () => this.#describe();
    this.#components = components;
    this.#init = init;
    this.#node = node;
    this.#replica = replica;
    this.#background = background;
    this.tensors = tensors;
    this.weights = weights;
    this.status = status;
    this.sync = new LoopSync(
      { node, clock, weights, history: replica.history, background, planner, priority, status, average },
      config.layout,
    );
    this.#completion = new LoopCompletion({ ...components, node, tensors, background, status, average }, config.peers);
    this.#checkpoints =
      state === null
        ? null
        : new LoopCheckpointer({ ...components, node, replica, tensors, describe, pause }, state, launch.name);
    const contentOf = (name: RegionName, digest: string) =>
      tensors.regions[name]?.digest === digest ? tensors.regions[name].content : null;
    serveTensors(
      { network, clock },
      { admits: (peer) => node.connector.admitsSoon(peer), describe: () => ({ ...describe(), launch }), contentOf },
    );
  }

  /** The number of optimizer steps so far. A late joiner counts from the step at which it found the swarm. */
  get step(): number {
    return this.#node.metrics.swarm.own;
  }

  /** The totals and the membership that the progress lines show. */
  get activity(): Activity {
    const { network, members, counters } = this.#node.metrics;
    const { localSteps, blockedMs } = counters;
    const { bytesSent } = network.traffic();
    return { step: this.step, localSteps, blockedMs, bytesSent, peersInReach: members.contributing() };
  }

  get loss(): number {
    return this.#scores.loss ?? 0;
  }

  /** Throws the error of a background task, if one has failed. */
  check(): void {
    this.#failure.signal.throwIfAborted();
  }

  /**
   * Joins the swarm, agrees on the initial weights, and catches up. Throws ADDRESS_UNAVAILABLE, JOIN_FAILED,
   * CONFIG_INVALID, TENSORS_DIFFER, MANIFEST_MISMATCH or STATE_UNUSABLE.
   */
  async join(): Promise<StartSource> {
    const { config, run } = this.#init;
    const node = this.#node;
    const checkpoints = this.#checkpoints;
    const parts = { node, checkpoints, tensors: this.tensors, status: this.status, background: this.#background };
    await node.listen({ run });
    const source = await this.#guarded(
      startLoop(
        { ...this.#components, ...parts, startReplica: () => this.#startReplica() },
        { ...this.#init, signal: this.#stop.signal },
      ),
    );
    node.tasks.every(progressIntervalMs(config.peers), () => {
      node.reporter.emit({ type: 'progress', progress: progressOf(node.metrics, this.#scores) });
    });
    if (checkpoints !== null) this.#keepCheckpoints(checkpoints);
    if (source.kind === 'own' || source.kind === 'shard') this.sync.beginAtStart();
    return source;
  }

  /** Emits a `logged` event. `steps` is the number of steps since the last sync. */
  log(values: Readonly<Record<string, number>>, steps: number): void {
    const { reporter, metrics } = this.#node;
    const { loss, accuracy } = values;
    this.#scores = {
      ...this.#scores,
      ...(loss !== undefined && { loss }),
      ...(accuracy !== undefined && { accuracy }),
    };
    const { bytesSent } = metrics.network.traffic();
    const swarmSamples = metrics.swarm.samples() + steps;
    reporter.emit({ type: 'logged', step: this.step + steps, swarmSamples, bytesSent, values });
  }

  /**
   * Prepares the last upload, and returns the layout of its `buffers` region. See `SharedTensors.offer`.
   *
   * @param steps The number of steps since the last sync.
   */
  end(steps: number, untrained: readonly ModelTensor[], changed: ReadonlySet<string>): TensorLayout {
    const frozen = untrained.find(({ name, role }) => role === 'frozen' && changed.has(name));
    if (frozen !== undefined && this.#node.members.live().length > 0) {
      const problem = `frozen tensors such as ${frozen.name} have changed, as a moving average does`;
      this.#node.reporter.warn('FROZEN_TENSORS_CHANGED', `${problem}, so all peers take those of one peer`);
    }
    this.sync.beginLast(steps);
    return this.tensors.offer(untrained, changed);
  }

  /**
   * Ends the run together with the other peers. The shared weights and the buffers are final afterward. After
   * `timeoutMs`, it leaves instead.
   */
  async finish(timeoutMs: number | null): Promise<SidecarResult> {
    const { network, clock } = this.#components;
    const digests = this.tensors.finalDigests(network.self, this.#init.broadcastsBuffers);
    const wait = linkedAbort(this.#stop.signal);
    const cancel = timeoutMs === null ? null : clock.after(timeoutMs, () => wait.abort());
    this.sync.commitLast(this.loss);
    let outcome: Outcome;
    try {
      outcome = await this.#guarded(
        Promise.race([this.#completion.finish(digests, wait.signal), rejectOnAbort(wait.signal)]),
      );
    } catch (error) {
      if (error !== wait.signal.reason || this.#stop.signal.aborted) throw error;
      const problem = 'timed out waiting for the other peers to finish, so this peer leaves with its own replica';
      this.#node.reporter.warn('FINISH_TIMED_OUT', problem);
      return this.leave();
    } finally {
      cancel?.();
    }
    return this.#report(outcome);
  }

  /** Leaves while the other peers keep training. */
  async leave(): Promise<SidecarResult> {
    return this.#report(await this.#guarded(this.#completion.leave()));
  }

  /** Stops all tasks and closes all connections. */
  async stop(): Promise<void> {
    this.#stop.abort();
    this.#background.stop();
    try {
      await this.#node.stop();
    } finally {
      await this.#components.network.stop();
    }
  }

  async #startReplica() {
    await this.#replica.exclusively(async () => this.#checkpoints?.restore());
    this.#supervise(this.#node.unlessDuplicate(this.#background.run()));
    const vector = [...this.#replica.replica.sum.vector.entries()];
    return { backend: this.#init.framework, shardSamples: 0, testSamples: 0, dataDigest: null, vector };
  }

  #keepCheckpoints(checkpoints: LoopCheckpointer): void {
    const { tasks, reporter } = this.#node;
    if (checkpoints.wasFinished) {
      const problem = `${this.#init.state} holds a finished run, whose weights and step count replace those of the script`;
      reporter.warn('RUN_FINISHED', `${problem}; to start a new run, use an empty state folder`);
    }
    tasks.every(CHECKPOINT_CHECK_MS, () => {
      if (!this.#failure.signal.aborted) this.#supervise(checkpoints.saveIfDue());
    });
  }

  /** Announces the departure, writes the last checkpoint, and emits the final report. */
  async #report({ isMain, ...outcome }: Outcome): Promise<SidecarResult> {
    const { metrics, reporter } = this.#node;
    this.#node.leave();
    const sumState = await this.#replica.exclusively(() => this.#replica.sumState());
    if (sumState.fingerprintHolds) await this.#checkpoints?.save(outcome.model !== 'own');
    else
      reporter.warn(
        'REPLICA_DRIFTED',
        'the shared weights are corrupt: their fingerprint does not match the applied updates',
      );
    // The shared sum holds only the change, so the model's fingerprint also covers the initial weights.
    const model = createHash('sha256').update(this.tensors.regions.start!.digest).update(sumState.fingerprint);
    const fingerprint = model.digest('hex').slice(0, sumState.fingerprint.length);
    const denseBytes = Float32Array.BYTES_PER_ELEMENT * this.#init.config.layout.size;
    const rest = {
      ...outcome,
      file: null,
      replicaBytes: 0,
      denseBytes,
      invalidMessages: reporter.invalidMessages,
    };
    const report = reportOf(metrics, this.#scores, { ...sumState, fingerprint }, rest);
    reporter.emit({ type: 'finished', report });
    return { report, isMain, isComplete: outcome.complete && outcome.model === 'shared' && report.fingerprintHolds };
  }

  #describe(): Description {
    const { config, shard } = this.#init;
    return {
      peers: config.peers,
      shard: shard.known,
      standing: this.tensors.standing,
      regions: this.tensors.describe(),
    };
  }

  #supervise(task: Promise<void>): void {
    task.catch((error) => this.#failure.abort(error));
  }

  /** Settles like `action`, unless a background task fails first. */
  #guarded<T>(action: Promise<T>): Promise<T> {
    return Promise.race([action, rejectOnAbort(this.#failure.signal)]);
  }
}
