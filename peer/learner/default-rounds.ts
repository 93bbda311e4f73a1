import { PRUNE_FROM, recoverySteps } from '../../src/compression/schedule.ts';
import { peerRandom, type SwarmConfig } from '../../src/config/swarm-config.ts';
import { inlinePool } from '../../src/kernels/job-pool.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { ResidualAge } from '../accumulator/residual-age.ts';
import { ReplicaWeights } from '../accumulator/vectors/replica-weights.ts';
import { UpdateEncoder } from '../accumulator/vectors/update-encoder.ts';
import type { FinishOptions, FinishReason } from '../engine/completion.ts';
import { Engine } from '../engine/engine.ts';
import type { WaitOptions } from '../engine/round-driver.ts';
import type { StartupHooks } from '../engine/startup.ts';
import type { Completeness } from '../membership/split-watch.ts';
import { ClosingPasses } from '../sync/closing/closing-passes.ts';
import { PartitionSync } from '../sync/partition-sync.ts';
import { hasOtherReplicas, type ReplicaProgress } from '../sync/replica-schedule.ts';
import { streamingOf, streamPlanningOf, updatesPerPass } from '../sync/stream-settings.ts';
import type { HostedLearner } from './hosted-learner.ts';
import { LearnerSync } from './learner-sync.ts';
import { matrixLayoutOf } from './matrix-layout.ts';
import type { PeerComponents, Rounds, RoundsInit } from './rounds.ts';
import { WeightTransfer } from './weight-transfer.ts';

/** The closing passes may go on for this long after the run's time limit. */
const CLOSING_OVERTIME_MS = 60_000;
/** Before it sees that the run is over, a peer may be busy with a few steps, a checkpoint and an evaluation. */
const BUSY = { steps: 4, msPerParameter: 2e-3 };

/** A learner's rounds under the default exchange, which it shares with own loops. */
export class DefaultRounds implements Rounds {
  readonly engine: Engine;
  readonly isLockstep = false;
  readonly #learner: HostedLearner;
  readonly #config: SwarmConfig;
  readonly #partitions: PartitionSync;
  readonly #sync: LearnerSync;
  readonly #closing: ClosingPasses;
  /** Returns the time until the run's time limit. */
  readonly #leftMs: () => number;
  readonly #progress: () => ReplicaProgress;
  /** Whether this process has joined after compression began. */
  #isLate = false;
  /** Aborts with the first error of a background task. */
  readonly #failure = new AbortController();

  constructor({ learner, ...components }: PeerComponents, init: RoundsInit) {
    const { network, clock } = components;
    const { host, pause } = learner;
    const { accumulator } = host;
    const layout = matrixLayoutOf(init.config.layout);
    const config = { ...init.config, exchange: { ...init.config.exchange, partitions: updatesPerPass(layout) } };
    const planning = {
      ...streamPlanningOf(config, streamingOf(layout.size)),
      budget: config.exchange.budgetBytesPerSecond,
      maxSteps: Math.ceil(config.limits.samples / (config.peers * config.batchSize)),
      // Waiting would hold a fast peer to the pace of a slow one.
      mayWait: false,
    };
    const status = () => ({ ...init.status(), ...this.#partitions.status });
    const engine = new Engine(
      { ...components, accumulator: host, reader: host, yieldThread: pause },
      { ...init, config, planning, status },
    );
    const weights = new ReplicaWeights({ accumulator, pool: inlinePool, start: null }, layout, null);
    const supervise = (task: Promise<void>) => this.#supervise(task);
    const { compression } = init;
    const progress = () => {
      const samples = engine.node.metrics.swarm.samples();
      const stepSamples = config.peers * config.batchSize;
      const scheduled = compression.earlyStart === null ? samples : compression.progress(samples) * compression.samples;
      return {
        steps: scheduled / stepSamples,
        maxSteps: Math.ceil(compression.samples / stepSamples),
        extraSteps: compression.extension(samples) / stepSamples,
        pace: 1,
      };
    };
    const random = peerRandom(config.seed, init.shard.known ?? 0).fork('selection');
    // The updates in a merge were probed when they were first published.
    const guard = (delta: Delta, isMerge: boolean) =>
      isMerge ? learner.guard.checkRange(delta) : learner.guard.checkHarm(delta);
    const encoder = new UpdateEncoder({ host, pool: inlinePool, clock, random, guard, age: new ResidualAge() }, config);
    const partitions = new PartitionSync(
      { network, clock, engine, host, encoder, weights, pause, supervise, progress },
      { config, layout, batchSize: null, depth: 1 },
    );
    const transfer = new WeightTransfer(partitions, weights, layout);
    this.engine = engine;
    this.#learner = learner;
    this.#config = config;
    const dueMs = clock.nowMs() + 1000 * (config.limits.seconds ?? Number.POSITIVE_INFINITY);
    this.#leftMs = () => Math.max(0, dueMs - clock.nowMs());
    this.#progress = progress;
    this.#partitions = partitions;
    this.#sync = new LearnerSync({ engine, clock, learner, partitions, transfer, compression }, config);
    this.#closing = new ClosingPasses({ engine, clock, accumulator, pause, partitions, pool: inlinePool }, config);
  }

  async join(hooks: StartupHooks, signal: AbortSignal): Promise<void> {
    const onStarted = () => {
      this.#partitions.schedule.size = this.#learner.traits.replicaSize;
      this.#learner.phase = this.#partitions.schedule;
      hooks.onStarted?.();
    };
    this.#partitions.start();
    await this.engine.join({ ...hooks, onStarted }, signal);
    const { steps, maxSteps } = this.#progress();
    this.#isLate = steps >= PRUNE_FROM * maxSteps;
    this.#supervise(this.engine.rounds.run(this.#partitions.flusher));
    await this.#learner.expel(this.#partitions.planFirst());
  }

  async train({ isOver, signal }: Omit<WaitOptions, 'isBlocked'>): Promise<void> {
    const { rounds, node, checkpoints } = this.engine;
    const failure = this.#failure.signal;
    node.metrics.counters.blocked(
      await rounds.wait({ isBlocked: () => false, isOver: () => failure.aborted || isOver(), signal }),
    );
    failure.throwIfAborted();
    await this.#sync.round();
    await checkpoints.saveIfDue();
  }

  async finish(options: FinishOptions): Promise<Completeness> {
    const signal = AbortSignal.any([options.signal, this.#failure.signal]);
    // The votes on a target are for the shared weights as they are.
    const isClosing = options.reason !== 'target';
    if (isClosing) {
      this.#partitions.planLast({ lastSteps: 0, isRunOver: true });
      await this.#sync.flush();
      this.#partitions.stop();
    }
    const close = isClosing ? () => this.#close(signal) : undefined;
    const busyMs = BUSY.steps * this.engine.planner.stepMs + BUSY.msPerParameter * this.#config.layout.size;
    const completeness = await this.engine.finish({ ...options, signal, busyMs, close });
    this.#failure.signal.throwIfAborted();
    if (isClosing && this.#isUntried) await this.#learner.call('keepDense');
    return completeness;
  }

  resume(): void {
    this.engine.resume();
    this.#supervise(this.engine.rounds.run(this.#partitions.flusher));
  }

  async leave(reason: FinishReason | null): Promise<Completeness> {
    // The last checkpoint then holds all steps in its residual.
    this.#partitions.planWholeModel();
    if (reason !== null) await this.#sync.flush();
    return this.engine.leave(reason, true);
  }

  /** Whether neither this process nor the other peers have trained with its compression, although that is due. */
  get #isUntried(): boolean {
    const { size } = this.#partitions.schedule;
    const { members, counters } = this.engine.node.metrics;
    const isNew = this.#isLate && counters.localSteps < recoverySteps(this.#progress().maxSteps);
    return size !== null && isNew && hasOtherReplicas(members, size.bitsPerWeight);
  }

  async #close(signal: AbortSignal): Promise<void> {
    const { node } = this.engine;
    await this.#partitions.flusher.close(signal);
    if (this.#partitions.schedule.isPrivate) return;
    // The others wait for a finishing peer for as long as its updates move, but not for one that still trains.
    node.enter('finishing');
    const hardMs = this.#leftMs() + CLOSING_OVERTIME_MS;
    await this.#sync.guarded(() => this.#closing.run({ hardMs, hint: 'raise limits.seconds' }, signal));
  }

  #supervise(task: Promise<void>): void {
    task.catch((error) => {
      this.#failure.abort(error);
      this.engine.rounds.changes.notify();
    });
  }
}
