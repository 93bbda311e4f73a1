import type { ReplicaWeights } from '../../peer/accumulator/vectors/replica-weights.ts';
import type { DataAccount } from '../../peer/data/data-account.ts';
import type { Engine } from '../../peer/engine/engine.ts';
import { progressIntervalMs, progressOf } from '../../peer/engine/metrics.ts';
import type { SwarmNode } from '../../peer/engine/swarm-node.ts';
import { type DataShare, shareAmongPresent } from '../../peer/membership/shard-coverage.ts';
import type { ExchangeEstimate } from '../../peer/planner/estimate.ts';
import type { ControlVariates } from '../../peer/sync/variates/control-variates.ts';
import type { Scores } from '../../protocols/evaluation/messages.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { isFailure } from '../../src/support/errors.ts';
import { linkedAbort, rejectOnAbort } from '../../src/support/linked-abort.ts';
import { POOLED_PREFIX, SITE_PREFIX } from '../../src/support/score-names.ts';
import type { LoopEvaluation, Pooled } from './evaluation/loop-evaluation.ts';
import { meanLoss, scoredShards } from './evaluation/pooling.ts';
import type { UntrainedTensors } from './evaluation/scored-tensors.ts';
import type { Outcome } from './finishing/final-model.ts';
import type { SidecarResult } from './finishing/loop-ending.ts';
import { lostShares } from './finishing/lost-shares.ts';
import type { LoopProbe } from './guards/loop-probe.ts';
import { RestartedLoop } from './guards/restarted-loop.ts';
import { type StartSource, startLoop } from './joining/loop-startup.ts';
import { isPruned } from './joining/pruned-start.ts';
import type { BestModel, SharedTensors } from './joining/shared-tensors.ts';
import type { LoopStatusBoard } from './loop-status.ts';
import { createSidecarParts, type SidecarComponents, type SidecarInit, type SidecarParts } from './sidecar-parts.ts';
import type { LoadedWeights } from './syncing/loaded-weights.ts';
import type { LoopSync } from './syncing/loop-sync.ts';

const CHECKPOINT_POLL_MS = 1_000;
/** The fingerprint is checked at this interval, plus a time per parameter that keeps its cost near 1%. */
const CHECK_MS = 30_000;
const CHECK_MS_PER_PARAMETER = 2e-4;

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
  readonly weights: ReplicaWeights;
  readonly sync: LoopSync;
  readonly loaded: LoadedWeights;
  readonly status: LoopStatusBoard;
  /** Null if peers trust each other. */
  readonly probe: LoopProbe | null;
  /** Null unless peers trust each other. */
  readonly variates: ControlVariates | null;
  readonly evaluation: LoopEvaluation;
  readonly data: DataAccount;
  /** Whether the loop trains on a share that it indexes itself, which no other peer can take over. */
  hasFixedShare = false;
  /** See `LoopStart`. Set by `join`. */
  earlierSteps = 0;
  readonly #parts: SidecarParts;
  readonly #components: SidecarComponents;
  /** See `SidecarInit.framework`. */
  readonly framework: string;
  readonly #init: SidecarInit;
  readonly #engine: Engine;
  readonly #node: SwarmNode;
  /** Aborts with the first error of a background task. */
  readonly #failure = new AbortController();
  readonly #stop = new AbortController();
  /** With a shared schedule, the peer's own count holds only the steps that it took. This is the rest of `step`. */
  #stepOffset = 0;
  /** The latest values that the loop has logged under the standard names. */
  #scores: { loss?: number; accuracy?: number } = {};

  constructor(components: SidecarComponents, init: SidecarInit) {
    const parts = createSidecarParts(components, init, (task) => this.#supervise(task));
    this.#parts = parts;
    this.#components = components;
    this.#init = init;
    this.framework = init.framework;
    this.#node = parts.engine.node;
    this.#engine = parts.engine;
    this.tensors = parts.tensors;
    this.weights = parts.weights;
    this.sync = parts.sync;
    this.loaded = parts.loaded;
    this.status = parts.status;
    this.probe = parts.probe;
    this.variates = parts.variates;
    this.evaluation = parts.evaluation;
    this.data = parts.engine.data;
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

  /** This peer's part of shared data that the loop indexes itself. The shards that are missing get none. */
  get dataShare(): DataShare {
    return shareAmongPresent(this.#node.shard.number, this.#init.config.peers, this.#engine.coverage.missing());
  }

  /** See `FinishedSite`. */
  get hasOutlastedSite(): boolean {
    return this.#parts.monitor.finishedSite.isOver;
  }

  /** Whether the peer has resumed from its state folder. */
  get isRestored(): boolean {
    return this.#parts.state?.isRestored ?? false;
  }

  get name(): PeerName {
    return this.#components.network.self;
  }

  /** Throws the error of a background task, if one has failed, or that of a mistake in the loop. */
  check(): void {
    this.#failure.signal.throwIfAborted();
    this.status.mistakes.check();
  }

  /**
   * Joins the swarm, agrees on the initial weights, and catches up. Throws ADDRESS_UNAVAILABLE, JOIN_FAILED,
   * CONFIG_INVALID, TENSORS_DIFFER, MANIFEST_MISMATCH or STATE_UNUSABLE.
   */
  async join(): Promise<StartSource> {
    const { config } = this.#init;
    const engine = this.#engine;
    const node = this.#node;
    const onStarted = () => this.#supervise(node.unlessDuplicate(engine.rounds.run(this.#parts.flusher)));
    const { compressor } = this.weights;
    const hasPrunedStart = () =>
      compressor !== null && isPruned(this.tensors.regions.start!, config.layout, compressor.plan);
    if (compressor !== null) this.tensors.replica = { bits: compressor.bitsPerWeight, isPruned: hasPrunedStart() };
    this.#parts.start();
    const parts = {
      ...this.#components,
      engine,
      node,
      tensors: this.tensors,
      status: this.status,
      onStarted,
      hasPrunedStart,
    };
    const run = { ...this.#init.run, initialWeights: this.tensors.regions.start?.digest };
    const { source, earlierSteps } = await this.#guarded(
      startLoop(parts, { ...this.#init, run, signal: this.#stop.signal }),
    );
    this.earlierSteps = earlierSteps;
    node.tasks.every(progressIntervalMs(config.peers), () => {
      node.reporter.emit({ type: 'progress', progress: progressOf(node.metrics, this.#scores) });
    });
    node.tasks.every(CHECK_MS + CHECK_MS_PER_PARAMETER * config.layout.size, () => {
      this.#supervise(this.#parts.host.check().then((check) => engine.heal(check)));
    });
    // A loop may pause, or wait in `finish`, for much longer than the interval between checkpoints.
    node.tasks.every(CHECKPOINT_POLL_MS, () => {
      if (!this.#failure.signal.aborted) this.#supervise(engine.checkpoints.saveIfDue());
    });
    const { schedule } = this.status;
    if (schedule !== null) this.#stepOffset = Math.floor(schedule.progress.steps) - node.metrics.swarm.own;
    await this.evaluation.start(this.tensors.regions.start!.digest);
    this.#parts.monitor.isLate = source.kind === 'swarm';
    if (this.#init.isRestarted && schedule === null && this.status.hasMetRunningPeer)
      this.#parts.monitor.restarted = new RestartedLoop(node);
    if (source.kind === 'own' || source.kind === 'shard') this.sync.beginAtStart();
    this.sync.begin();
    await this.#parts.compression?.begin();
    return source;
  }

  /** Records time for which the loop was blocked after its last sync began. */
  blocked(ms: number): void {
    this.#node.metrics.counters.blocked(ms);
  }

  /** Emits a warning that only the loop's client can know about. */
  warn(code: string, message: string): void {
    this.#node.reporter.emit({ type: 'warning', code, message });
  }

  /** Emits a `logged` event. `steps` is the number of steps since the last sync. Only pooled scores have a `weight`. */
  log(values: Readonly<Record<string, number>>, steps: number, weight?: number): void {
    const { reporter, metrics } = this.#node;
    const { loss, accuracy } = values;
    this.#scores = {
      ...this.#scores,
      ...(loss !== undefined && { loss }),
      ...(accuracy !== undefined && { accuracy }),
    };
    this.sync.loss = this.#scores.loss ?? 0;
    const { bytesSent } = metrics.network.traffic();
    const swarmSamples = metrics.swarm.samples() + steps;
    reporter.emit({
      type: 'logged',
      step: this.step + steps,
      swarmSamples,
      bytesSent,
      values,
      ...(this.#parts.compression && { isCompressed: weight === undefined && this.#parts.compression.isComplete }),
      ...(this.sync.skew > 0 && { skew: this.sync.skew }),
      ...(weight !== undefined && { weight }),
    });
  }

  /** See `LoadedWeights.begin`. */
  beginLoad(steps: number): void {
    this.#supervise(this.loaded.begin(steps, this.#stop.signal));
  }

  /** See `LoadedWeights.poll`. */
  pollLoad(steps: number | null): Promise<boolean> {
    return this.#guarded(this.loaded.poll(steps));
  }

  /** See `LoopEvaluation.begin`. */
  beginEvaluation(timeoutMs: number | null): Promise<boolean> {
    return this.#guarded(this.evaluation.begin(timeoutMs, this.#stop.signal));
  }

  /** Pools the scores of an evaluation, and logs them. See `LoopEvaluation.pool` and `log`. */
  async pool(
    scores: Scores,
    weight: number,
    { steps, progress, names }: { steps: number; progress: number; names: readonly string[] },
  ): Promise<Pooled> {
    const result = await this.#guarded(
      this.evaluation.pool(scores, weight, this.status.schedule === null ? 0 : progress, names),
    );
    this.status.schedule?.catchUp(result.progress);
    const named = (prefix: string, values: Scores) =>
      Object.entries(values).map(([name, each]) => [prefix + name, each]);
    const total = result.sites.reduce((sum, site) => sum + site.weight, 0);
    this.log(Object.fromEntries([...named(POOLED_PREFIX, result.scores), ...named(SITE_PREFIX, scores)]), steps, total);
    return result;
  }

  /**
   * Prepares the last upload. Returns the names of the tensors in the `best` region, which the loop then downloads, and of
   * those to upload as the `buffers` region. See `SharedTensors.offer`.
   *
   * @param steps The number of steps since the last sync.
   * @param checkpoint The trainer's own best checkpoint, which may be from before a restart.
   */
  async end(
    steps: number,
    untrained: UntrainedTensors,
    checkpoint: Omit<BestModel, 'sites'> | null = null,
  ): Promise<Record<'best' | 'buffers', readonly string[]>> {
    const restored = await this.evaluation.restore(untrained);
    const kept = this.#parts.best?.kept ?? null;
    const usesKept = kept !== null && !(checkpoint?.hasWeights && checkpoint.loss < meanLoss(kept.sites));
    const best = usesKept ? restored : [];
    const shared = untrained.tensors.filter(({ role }) => role !== 'local');
    const changed = new Set([...untrained.changed, ...best]);
    const frozen = shared.find(({ name, role }) => role === 'frozen' && changed.has(name));
    if (frozen !== undefined && this.#node.members.live().length > 0) {
      const problem = `frozen tensors such as ${frozen.name} have changed, as a moving average does`;
      this.#node.reporter.warn('FROZEN_TENSORS_CHANGED', `${problem}, so all peers take those of one peer`);
    }
    this.sync.beginLast(steps);
    const offer = usesKept ? { loss: meanLoss(kept.sites), hasWeights: true } : checkpoint;
    const sites = scoredShards(kept?.sites ?? []).length;
    const { tensors } = this.tensors.offer(shared, changed, offer && { ...offer, sites });
    return { best, buffers: tensors.map(({ name }) => name) };
  }

  /**
   * Ends the run together with the other peers. The shared weights and the buffers are final afterward. After
   * `timeoutMs`, it leaves instead.
   *
   * @param sharesData Whether the loop has drawn its samples from data that all peers have.
   */
  async finish(timeoutMs: number | null, sharesData = false): Promise<SidecarResult> {
    const { clock } = this.#components;
    const wait = linkedAbort(this.#stop.signal);
    const cancel = timeoutMs === null ? null : clock.after(timeoutMs, () => wait.abort());
    this.sync.commitLast();
    let outcome: Outcome;
    try {
      outcome = await this.#guarded(
        Promise.race([this.#parts.ending.finishTogether(wait.signal, timeoutMs), rejectOnAbort(wait.signal)]),
      );
    } catch (error) {
      if (error !== wait.signal.reason || this.#stop.signal.aborted) throw error;
      const problem = 'timed out waiting for the other peers to finish, so this peer leaves with its own replica';
      this.#node.reporter.warn('FINISH_TIMED_OUT', problem);
      return this.leave('finish has timed out');
    } finally {
      cancel?.();
    }
    this.status.mistakes.checkAtEnd();
    const missingShards = this.#node.metrics.swarm.samples() === 0 ? [] : this.#missingShards(sharesData);
    const lacks = missingShards.length > 0 ? { missingShards } : {};
    return this.#parts.ending.report({ ...outcome, ...lacks, isMain: outcome.isMain && !outcome.cutOff }, this.#scores);
  }

  /** Leaves while the other peers keep training. `departure` is the reason, for the report. */
  async leave(departure: string): Promise<SidecarResult> {
    this.status.final = null;
    await this.probe?.cancel();
    // After a divergence, the shared sum is still good, and worth a last checkpoint.
    const hasDiverged = isFailure(this.#failure.signal.reason, 'TRAINING_DIVERGED');
    if (hasDiverged) this.#parts.host.accumulator.discardResidual();
    const leaving = this.#engine.leave('asked', false);
    const completeness = await (hasDiverged ? leaving : this.#guarded(leaving));
    const isMain = this.#node.shard.number === 0;
    return this.#parts.ending.report(
      { ...completeness, model: 'own', departure, isMain, bestLoss: null },
      this.#scores,
    );
  }

  /** See `LoopEnding.rescue`. */
  rescue(): Promise<boolean> {
    return this.#parts.ending.rescue();
  }

  /** Stops all tasks and closes all connections. */
  async stop(): Promise<void> {
    this.#stop.abort();
    await this.probe?.cancel();
    await this.#engine.stop();
  }

  #missingShards(sharesData: boolean): number[] {
    if (!this.status.splitsData) return this.#engine.missingShards(sharesData);
    return lostShares(this.#engine, { isDone: this.status.isDone, hasFixedShare: this.hasFixedShare });
  }

  #supervise(task: Promise<unknown>): void {
    task.catch((error) => this.#failure.abort(error));
  }

  /** Settles like `action`, unless a background task fails first. */
  #guarded<T>(action: Promise<T>): Promise<T> {
    const failed = linkedAbort(this.#failure.signal);
    const failure = rejectOnAbort(failed.signal).catch(() => Promise.reject(this.#failure.signal.reason));
    return Promise.race([action, failure]).finally(() => failed.abort());
  }
}
