import { createHash } from 'node:crypto';
import type { Network } from '../../protocols/network.ts';
import type { Description, RegionName } from '../../protocols/tensors/messages.ts';
import { fetchDescription } from '../../protocols/tensors/tensor-fetch.ts';
import { serveTensors } from '../../protocols/tensors/tensor-source.ts';
import type { Identity } from '../../src/sum/identity.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import type { Disk } from '../../src/support/disk.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import { rejectOnAbort } from '../../src/support/linked-abort.ts';
import type { CreateSpool } from '../../src/support/spool.ts';
import { peerRandom, type SwarmConfig } from '../../src/swarm-config.ts';
import { RoundPlanner } from '../controller/round-planner.ts';
import type { MemoryUse, OwnLoopRun, PeerEvent, PeerReport } from '../events/events.ts';
import type { OwnShard } from '../membership/shard-assignment.ts';
import type { Completeness } from '../membership/split-watch.ts';
import { progressIntervalMs, progressOf, reportOf } from '../metrics.ts';
import type { StepScaling } from '../replica/step-factors.ts';
import { startUp } from '../startup.ts';
import { SwarmNode } from '../swarm-node.ts';
import { BackgroundExchange } from './background-exchange.ts';
import { LoopCheckpointer } from './loop-checkpointer.ts';
import { LoopCompletion } from './loop-completion.ts';
import { LoopPriority } from './loop-priority.ts';
import { LoopSync } from './loop-sync.ts';
import { LoopWeights } from './loop-weights.ts';
import { firstDifference, type ModelLayout } from './model-layout.ts';
import { RoundPublisher } from './round-publisher.ts';
import { SendAllowance } from './send-allowance.ts';
import { SharedTensors } from './shared-tensors.ts';
import { sidecarLogBytes } from './sidecar-config.ts';
import { agreeOnStart } from './start-agreement.ts';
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
  readonly optimizer: StepScaling;
  readonly shard: OwnShard;
  readonly identity: Identity;
  readonly join: readonly string[];
  /** The limit on the average upload rate in bytes per second, or null for none. */
  readonly budget: number | null;
  /** The folder for checkpoints, or null to write none. */
  readonly state: string | null;
  readonly emit: (event: PeerEvent) => void;
}

/** How a run ended for one sidecar. */
export interface SidecarResult {
  readonly report: PeerReport;
  /** Whether every peer that has not exited could be reached, and holds the same model. */
  readonly isComplete: boolean;
}

/**
 * A peer that serves a user's own training loop. The loop drives it: it uploads its initial tensors, calls `join`, syncs
 * every few steps, and ends with `finish` or `leave`. In between, the sidecar exchanges updates on its own.
 */
export class Sidecar {
  readonly tensors: SharedTensors;
  readonly weights: LoopWeights;
  readonly sync: LoopSync;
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
    const { config, model, identity, budget, state, optimizer } = init;
    const parameters = config.layout.size;
    const logBytes = sidecarLogBytes(parameters);
    const priority = new LoopPriority(clock);
    const { pause } = priority;
    const replica = new StreamedReplica({ clock, createSpool, pause }, config, identity.origin);
    const node = new SwarmNode(
      { ...components, replica, reader: replica, allocate: createSpool, pause: priority.afterSync },
      {
        ...init,
        strategy: { isShared: true, isAdaptive: true },
        logBytes,
        statePlace: state ?? undefined,
        progress: () => ({ confirmedAtSamples: null, isStopped: this.#completion.isStopped }),
        explainMismatch: (peer) => this.#explainMismatch(peer),
      },
    );
    const tensors = new SharedTensors(model, createSpool);
    const { members, split, reporter, exchange, metrics } = node;
    const planner = new RoundPlanner(
      { clock, members, split, reporter, source: exchange.source, delays: metrics.delays },
      { parameters, budget, logBytes, isCodingBlocking: false },
    );
    const random = peerRandom(config.seed, init.shard.known ?? 0).fork('selection');
    const publisher = new RoundPublisher({ node, clock, replica: replica.replica }, config, random);
    const allowance = new SendAllowance(clock, { budget, logBytes });
    const background = new BackgroundExchange({ node, clock, replica, publisher, planner, allowance, pause }, config);
    const weights = new LoopWeights(model.trainable, replica.replica, () => tensors.regions.start!);
    const describe = () => this.#describe();
    this.#components = components;
    this.#init = init;
    this.#node = node;
    this.#replica = replica;
    this.#background = background;
    this.tensors = tensors;
    this.weights = weights;
    this.sync = new LoopSync(
      { node, clock, weights, history: replica.history, background, planner, priority },
      { parameters, optimizer },
    );
    this.#completion = new LoopCompletion({ ...components, node, tensors, background }, config.peers);
    this.#checkpoints =
      state === null ? null : new LoopCheckpointer({ ...components, node, replica, tensors, describe, pause }, state);
    const contentOf = (name: RegionName, digest: string) =>
      tensors.regions[name]?.digest === digest ? tensors.regions[name].content : null;
    serveTensors({ network, clock }, { admits: (peer) => node.connector.admitsSoon(peer), describe, contentOf });
  }

  /** The number of optimizer steps so far. A late joiner counts from the step at which it found the swarm. */
  get step(): number {
    return this.#node.metrics.swarm.own;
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
   * TENSORS_DIFFER, MANIFEST_MISMATCH or STATE_UNUSABLE.
   */
  async join(): Promise<void> {
    const { config, run, shard, join, state } = this.#init;
    const node = this.#node;
    const { members, metrics } = node;
    let isLate = false;
    await node.listen({ run });
    const checkpoints = this.#checkpoints;
    const starting = startUp(
      {
        node,
        clock: this.#components.clock,
        checkpoints: {
          load: async () => checkpoints?.load(shard),
          get isRestoring() {
            return checkpoints?.isRestoring ?? false;
          },
          startReplica: () => this.#startReplica(),
        },
      },
      {
        config,
        join,
        shard,
        onReady: () => {
          isLate = members.live().some(({ status }) => status?.state === 'training' || status?.state === 'finishing');
        },
        onMet: () => {
          // A peer that has steps before it trains has resumed from a checkpoint.
          isLate ||= members.live().some(({ status, samples }) => status?.state === 'ready' && samples > 0);
          return agreeOnStart({ ...this.#components, node, tensors: this.tensors }, shard.number, state ?? 'state');
        },
        absorb: () => this.#background.absorb(),
        signal: this.#stop.signal,
      },
    );
    await this.#guarded(starting);
    if (isLate) metrics.swarm.recordOwn(Math.max(0, ...members.live().map(({ samples }) => samples)));
    node.tasks.every(progressIntervalMs(config.peers), () => {
      node.reporter.emit({ type: 'progress', progress: progressOf(metrics, this.#scores) });
    });
    if (checkpoints === null) return;
    node.tasks.every(CHECKPOINT_CHECK_MS, () => {
      if (!this.#failure.signal.aborted) this.#supervise(checkpoints.saveIfDue());
    });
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

  /** Ends the run together with the other peers. The shared weights and the buffers are final afterward. */
  async finish(): Promise<SidecarResult> {
    const completeness = await this.#guarded(this.#completion.finish(this.#stop.signal));
    const report = await this.#report(completeness);
    return { report, isComplete: completeness.complete && report.fingerprintHolds };
  }

  /** Leaves while the other peers keep training. */
  async leave(): Promise<void> {
    await this.#guarded(this.#completion.leave());
    await this.#report(this.#node.split.conclude());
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

  /** Announces the departure, writes the last checkpoint, and emits the final report. */
  async #report(completeness: Completeness): Promise<PeerReport> {
    const { metrics, reporter } = this.#node;
    this.#node.leave();
    const sumState = await this.#replica.exclusively(() => this.#replica.sumState());
    if (sumState.fingerprintHolds) await this.#checkpoints?.save();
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
      ...completeness,
      file: null,
      replicaBytes: 0,
      denseBytes,
      invalidMessages: reporter.invalidMessages,
    };
    const report = reportOf(metrics, this.#scores, { ...sumState, fingerprint }, rest);
    reporter.emit({ type: 'finished', report });
    return report;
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

  /** Names the first tensor in which a peer's model differs. */
  async #explainMismatch(peer: PeerName): Promise<MurmurError | null> {
    const theirs = await fetchDescription(this.#components, peer).catch((error) => {
      if (isFailure(error)) return null;
      throw error;
    });
    const ours = this.#init.config.layout.tensors;
    const difference = theirs && firstDifference(ours, theirs.regions.start.tensors, `peer ${peer}`);
    const hint = 'build the same model on every peer, and freeze the same layers';
    return difference && new MurmurError({ code: 'TENSORS_DIFFER', peer, ...difference, hint });
  }

  #supervise(task: Promise<void>): void {
    task.catch((error) => this.#failure.abort(error));
  }

  /** Settles like `action`, unless a background task fails first. */
  #guarded<T>(action: Promise<T>): Promise<T> {
    return Promise.race([action, rejectOnAbort(this.#failure.signal)]);
  }
}
