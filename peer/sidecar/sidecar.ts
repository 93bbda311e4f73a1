import type { Network } from '../../protocols/network.ts';
import type { Description, Launch, RegionName } from '../../protocols/tensors/messages.ts';
import { serveTensors } from '../../protocols/tensors/tensor-source.ts';
import { MAX_RATE, MAX_SPARSE_RATE } from '../../src/codecs/rate-encoder.ts';
import type { CompressionPlan } from '../../src/compression/named/plan.ts';
import type { Identity } from '../../src/sum/identity.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import type { Clock } from '../../src/support/clock.ts';
import type { Disk } from '../../src/support/disk.ts';
import { isFailure } from '../../src/support/errors.ts';
import { linkedAbort, rejectOnAbort } from '../../src/support/linked-abort.ts';
import type { CreateSpool } from '../../src/support/spool.ts';
import { peerRandom, type SwarmConfig } from '../../src/swarm-config.ts';
import type { SavedRun } from '../checkpoint/checkpoint.ts';
import { Engine } from '../engine/engine.ts';
import { progressIntervalMs, progressOf } from '../engine/metrics.ts';
import type { SwarmNode } from '../engine/swarm-node.ts';
import type { MemoryUse, OwnLoopRun, PeerEvent } from '../events/events.ts';
import type { OwnShard } from '../membership/shard-assignment.ts';
import type { ExchangeEstimate } from '../planner/estimate.ts';
import type { Streaming } from '../planner/stream-plan.ts';
import { ClosingPasses } from './closing-passes.ts';
import { explainMismatch } from './explain-mismatch.ts';
import { FinalAverage } from './final-average.ts';
import type { Outcome } from './final-model.ts';
import { LoopCompression } from './loop-compression.ts';
import { LoopEnding, type SidecarResult } from './loop-ending.ts';
import { LoopPriority } from './loop-priority.ts';
import { LoopProbe } from './loop-probe.ts';
import { LoopSchedule } from './loop-schedule.ts';
import { type StartSource, startLoop } from './loop-startup.ts';
import { LoopState } from './loop-state.ts';
import { LoopStatusBoard } from './loop-status.ts';
import type { SyncedSteps } from './loop-sync.ts';
import { LoopSync } from './loop-sync.ts';
import { LoopWeights } from './loop-weights.ts';
import type { ModelLayout, ModelTensor } from './model-layout.ts';
import { PaceWarnings } from './pace-warnings.ts';
import { type BestModel, SharedTensors } from './shared-tensors.ts';
import { warnOfConstants } from './start-agreement.ts';
import { StepMonitor } from './step-monitor.ts';
import { type CodingThreads, StreamedReplica } from './streamed-replica.ts';
import { TailAverage } from './tail-average.ts';

/** Larger models never wait for the other peers, so that a sync costs only the copies. */
const MAX_WAITING_PARAMETERS = 2 ** 22;
const CHECKPOINT_POLL_MS = 1_000;
/** The fingerprint is checked at this interval, plus a time per parameter that keeps its cost near 1%. */
const CHECK_MS = 30_000;
const CHECK_MS_PER_PARAMETER = 2e-4;

export interface SidecarComponents {
  readonly network: Network;
  readonly clock: Clock;
  /** Required for a state folder. */
  readonly disk?: Disk;
  readonly createSpool: CreateSpool;
  /** Lets pending I/O and timers run. */
  readonly yieldToIo: () => Promise<void>;
  readonly memory?: () => MemoryUse;
  /** Without them, the sidecar's own thread codes all updates. */
  readonly threads?: CodingThreads | null;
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
  /** Whether the loop's weights are on an accelerator. Defaults to false. */
  readonly isAccelerated?: boolean | undefined;
  readonly shard: OwnShard;
  readonly identity: Identity;
  readonly join: readonly string[];
  /** The limit on the average upload rate in bytes per second, or null for none. */
  readonly budget: number | null;
  /** The memory limit of the update log. */
  readonly logBytes: number;
  readonly streaming: Streaming;
  /** The steps per peer that the swarm takes together, or null if the loop decides when it ends. */
  readonly maxSteps: number | null;
  /** The samples in one optimizer step, or null if they are not known. */
  readonly batchSize: number | null;
  /** Null to train on the shared weights as they are. Requires `maxSteps`. */
  readonly compression: CompressionPlan | null;
  /** The folder for checkpoints, or null to write none. */
  readonly state: string | null;
  readonly emit: (event: PeerEvent) => void;
}

export interface Activity {
  readonly step: number;
  /** The steps that this process has synced. */
  readonly localSteps: number;
  readonly blockedMs: number;
  /** The time that the sidecar has spent on partitions and updates. */
  readonly busyMs: number;
  readonly bytesSent: number;
  /** Includes this peer. */
  readonly peersInReach: number;
  readonly estimate?: ExchangeEstimate | null;
}

/**
 * The engine's client for a user's own training loop. The loop drives it: it uploads its initial tensors, calls `join`, syncs
 * every few steps, and ends with `finish` or `leave`. In between, the sidecar exchanges updates on its own.
 */
export class Sidecar {
  readonly tensors: SharedTensors;
  readonly weights: LoopWeights;
  readonly sync: LoopSync;
  readonly status: LoopStatusBoard;
  /** Null if peers trust each other. */
  readonly probe: LoopProbe | null;
  readonly #components: SidecarComponents;
  readonly #init: SidecarInit;
  readonly #engine: Engine;
  readonly #node: SwarmNode;
  readonly #replica: StreamedReplica;
  readonly #monitor: StepMonitor;
  readonly #warnings: PaceWarnings;
  readonly #ending: LoopEnding;
  readonly #compression: LoopCompression | null;
  readonly #state: LoopState | null;
  /** Aborts with the first error of a background task. */
  readonly #failure = new AbortController();
  readonly #stop = new AbortController();
  /** With a shared schedule, the peer's own count holds only the steps that it took. This is the rest of `step`. */
  #stepOffset = 0;
  /** The latest values that the loop has logged under the standard names. */
  #scores: { loss?: number; accuracy?: number } = {};

  /** Registers protocol handlers on the network. Nothing starts until `join` is called. */
  constructor(components: SidecarComponents, init: SidecarInit) {
    const { network, clock, createSpool, yieldToIo, threads = null } = components;
    const { config, model, identity, budget, launch, framework, maxSteps, batchSize, isAccelerated = false } = init;
    const parameters = config.layout.size;
    const isTrusted = config.maxUpdateNorm === null;
    const priority = new LoopPriority(clock, yieldToIo);
    const { pause } = priority;
    const tensors = new SharedTensors(model, createSpool);
    const state =
      init.state === null
        ? null
        : new LoopState({ disk: components.disk!, createSpool, tensors, pause }, init.state, launch.name);
    const restoreTensors = async (run: SavedRun) => warnOfConstants(this.#node, await state!.restoreTensors(run));
    const random = peerRandom(config.seed, init.shard.known ?? 0).fork('selection');
    const replica = new StreamedReplica(
      { clock, createSpool, threads, pause, restoreTensors },
      { config, origin: identity.origin, random, framework },
    );
    const describe = () => this.#describe();
    const engine = new Engine(
      {
        ...components,
        replica,
        reader: replica,
        prepare: threads === null ? undefined : (frame) => replica.decoded.prepare(frame),
        allocate: createSpool,
        pause: priority.afterSync,
        yieldThread: pause,
        checkpoints: state ?? undefined,
      },
      {
        ...init,
        run: {
          describe: () => ({ kind: 'loop', description: describe() }),
          requireSame: (saved) => void state!.requireSameModel(saved),
        },
        planning: {
          pinned: null,
          partitions: config.exchange.partitions,
          maxRate: isTrusted ? MAX_RATE : MAX_SPARSE_RATE,
          budget,
          isCodingBlocking: false,
          isAccelerated,
          // Waiting would hold a fast peer to the pace of a slow one.
          mayWait: parameters <= MAX_WAITING_PARAMETERS && maxSteps === null,
          // The limit on an untrusted update and the poisoning detector assume rounds over the whole model.
          streaming: isTrusted ? init.streaming : 'never',
        },
        status: () => ({ confirmedAtSamples: null, loop: this.status.status }),
        explainMismatch: (peer) => explainMismatch(components, peer, { name: launch.name, layout: config.layout }),
        onStatus: (from) => this.status.check(from),
      },
    );
    const { node, rounds } = engine;
    const weights = new LoopWeights(
      model.trainable,
      replica.core.replica,
      () => tensors.regions.start!,
      init.compression,
    );
    const monitor = new StepMonitor(node, replica.core.replica);
    const terms = { peers: config.peers, step: launch.step, batchSize };
    const schedule = maxSteps === null ? null : new LoopSchedule(node, { ...terms, maxSteps });
    const status = new LoopStatusBoard(node, monitor, { batchSize, schedule });
    const average = new FinalAverage({ node, clock, weights, rounds }, parameters);
    const probe = isTrusted ? null : new LoopProbe(replica, (harmful) => node.exchange.expulsions!.accuse(harmful));
    const supervise = (task: Promise<void>) => this.#supervise(task);
    this.#components = components;
    this.#init = init;
    this.#engine = engine;
    this.#node = node;
    this.#replica = replica;
    this.#monitor = monitor;
    const { compressor } = weights;
    this.#compression =
      compressor &&
      new LoopCompression({ compressor, weights, schedule: schedule!, reporter: node.reporter, pause }, parameters);
    this.#state = state;
    this.#warnings = new PaceWarnings(engine, clock);
    const shareOf = (tensor: number) => this.sync.finalShare.of(tensor);
    const closing = new ClosingPasses({ engine, clock, replica: replica.core.replica, pause, shareOf }, config);
    this.tensors = tensors;
    this.weights = weights;
    this.status = status;
    this.probe = probe;
    this.sync = new LoopSync(
      {
        engine,
        clock,
        weights,
        peers: config.peers,
        isAccelerated,
        core: replica.core,
        monitor,
        probe,
        priority,
        status,
        average,
        supervise,
      },
      config.layout,
    );
    const { fairness, factors } = this.sync;
    const tail = new TailAverage({ engine, core: replica.core, status, fairness, factors, createSpool }, config.layout);
    this.#ending = new LoopEnding(
      {
        ...components,
        engine,
        replica,
        tensors,
        weights,
        status,
        average,
        tail,
        closing,
        pause,
        state,
        compression: this.#compression,
      },
      init,
    );
    replica.onCoded = (ms) => rounds.coded(ms);
    replica.onFrame = (frame) => tail.record(frame);
    replica.onCaptured = (captures) => factors.stream.published(captures);
    const contentOf = (name: RegionName, digest: string) =>
      tensors.regions[name]?.digest === digest ? tensors.regions[name].content : null;
    serveTensors(
      { network, clock },
      {
        admits: (peer) => node.connector.admitsSoon(peer),
        describe: () => ({ ...describe(), launch }),
        contentOf,
        onProgress: (peer, content, ...sizes) =>
          node.reporter.transferred({ direction: 'upload', content, member: node.members.get(peer)! }, ...sizes),
      },
    );
  }

  /** The number of optimizer steps so far. A late joiner counts from the step at which it found the swarm. */
  get step(): number {
    return this.#node.metrics.swarm.own + this.#stepOffset;
  }

  /** The totals and the membership that the progress lines show. */
  get activity(): Activity {
    const { network, members, counters } = this.#node.metrics;
    const { localSteps, blockedMs, codecMs: busyMs } = counters;
    const { estimate } = this.#engine.planner;
    const { bytesSent } = network.traffic();
    return {
      step: this.step,
      localSteps,
      blockedMs,
      busyMs,
      bytesSent,
      peersInReach: members.contributing(),
      estimate,
    };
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
    const { config } = this.#init;
    const engine = this.#engine;
    const node = this.#node;
    const onStarted = () => this.#supervise(node.unlessDuplicate(engine.rounds.run()));
    const parts = { ...this.#components, engine, node, tensors: this.tensors, status: this.status, onStarted };
    const source = await this.#guarded(startLoop(parts, { ...this.#init, signal: this.#stop.signal }));
    node.tasks.every(progressIntervalMs(config.peers), () => {
      node.reporter.emit({ type: 'progress', progress: progressOf(node.metrics, this.#scores) });
    });
    node.tasks.every(CHECK_MS + CHECK_MS_PER_PARAMETER * config.layout.size, () => {
      this.#supervise(this.#replica.check().then((check) => engine.heal(check)));
    });
    // A loop may pause, or wait in `finish`, for much longer than the interval between checkpoints.
    node.tasks.every(CHECKPOINT_POLL_MS, () => {
      if (!this.#failure.signal.aborted) this.#supervise(engine.checkpoints.saveIfDue());
    });
    if (this.#state?.isFinished) {
      const problem = `${this.#init.state} holds a finished run, whose weights and step count replace those of the script`;
      node.reporter.warn('RUN_FINISHED', `${problem}; to start a new run, use an empty state folder`);
    }
    const { schedule } = this.status;
    if (schedule !== null) this.#stepOffset = Math.floor(schedule.progress.steps) - node.metrics.swarm.own;
    await this.#compression?.refreshIfDue();
    this.#monitor.isLate = source.kind === 'swarm';
    if (source.kind === 'own' || source.kind === 'shard') this.sync.beginAtStart();
    this.sync.begin();
    return source;
  }

  /** Concludes a sync after its chunks, and returns whether its steps were discarded. Throws TRAINING_DIVERGED. */
  async commit(synced: SyncedSteps, waits: boolean): Promise<boolean> {
    if (this.#state !== null) this.#state.isFinished = false;
    const loss = this.#scores.loss ?? 0;
    const isDiscarded = this.sync.commit(synced, loss);
    const concluding = this.sync.conclude(synced.steps, loss, isDiscarded);
    // A streamed partition may turn out to have diverged, which `leave` has to know.
    this.#supervise(concluding);
    await concluding;
    this.status.advance(synced.steps);
    this.#warnings.check();
    if (this.#compression !== null) this.#supervise(this.#compression.refreshIfDue());
    if (waits) await this.sync.waitForPeers();
    return isDiscarded;
  }

  /** Records time for which the loop was blocked after its last sync began. */
  blocked(ms: number): void {
    this.#node.metrics.counters.blocked(ms);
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
  end(
    steps: number,
    untrained: readonly ModelTensor[],
    changed: ReadonlySet<string>,
    best: BestModel | null = null,
  ): TensorLayout {
    const frozen = untrained.find(({ name, role }) => role === 'frozen' && changed.has(name));
    if (frozen !== undefined && this.#node.members.live().length > 0) {
      const problem = `frozen tensors such as ${frozen.name} have changed, as a moving average does`;
      this.#node.reporter.warn('FROZEN_TENSORS_CHANGED', `${problem}, so all peers take those of one peer`);
    }
    this.sync.beginLast(steps);
    return this.tensors.offer(untrained, changed, best);
  }

  /**
   * Ends the run together with the other peers. The shared weights and the buffers are final afterward. After
   * `timeoutMs`, it leaves instead.
   */
  async finish(timeoutMs: number | null): Promise<SidecarResult> {
    const { clock } = this.#components;
    const wait = linkedAbort(this.#stop.signal);
    const cancel = timeoutMs === null ? null : clock.after(timeoutMs, () => wait.abort());
    this.sync.commitLast(this.#scores.loss ?? 0);
    let outcome: Outcome;
    try {
      outcome = await this.#guarded(
        Promise.race([this.#ending.finishTogether(wait.signal, timeoutMs), rejectOnAbort(wait.signal)]),
      );
    } catch (error) {
      if (error !== wait.signal.reason || this.#stop.signal.aborted) throw error;
      const problem = 'timed out waiting for the other peers to finish, so this peer leaves with its own replica';
      this.#node.reporter.warn('FINISH_TIMED_OUT', problem);
      return this.leave('finish has timed out');
    } finally {
      cancel?.();
    }
    return this.#ending.report(outcome, this.#scores);
  }

  /** Leaves while the other peers keep training. `departure` is the reason, for the report. */
  async leave(departure: string): Promise<SidecarResult> {
    this.status.final = null;
    await this.probe?.cancel();
    // After a divergence, the shared sum is still good, and worth a last checkpoint.
    const hasDiverged = isFailure(this.#failure.signal.reason, 'TRAINING_DIVERGED');
    if (hasDiverged) this.#replica.core.discardResidual();
    const leaving = this.#engine.leave('asked', false);
    const completeness = await (hasDiverged ? leaving : this.#guarded(leaving));
    const isMain = this.#node.shard.number === 0;
    return this.#ending.report({ ...completeness, model: 'own', departure, isMain, bestLoss: null }, this.#scores);
  }

  /** See `LoopEnding.rescue`. */
  rescue(): Promise<boolean> {
    return this.#ending.rescue();
  }

  /** Stops all tasks and closes all connections. */
  async stop(): Promise<void> {
    this.#stop.abort();
    await this.probe?.cancel();
    await this.#engine.stop();
  }

  #describe(): Description {
    const { config, shard } = this.#init;
    return {
      peers: config.peers,
      shard: shard.known,
      precedence: this.tensors.precedence,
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
