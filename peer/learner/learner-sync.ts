import type { LowRankFactors } from '../../protocols/variates/messages.ts';
import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import { requireFinite } from '../../src/sum/fixed-point.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { Engine } from '../engine/engine.ts';
import type { PartitionSync, RoundReport } from '../sync/partition-sync.ts';
import type { CompressionSchedule } from './compression-schedule.ts';
import type { HostedLearner } from './hosted-learner.ts';
import type { Upload } from './learner-runner.ts';
import type { WeightTransfer } from './weight-transfer.ts';

export interface LearnerSyncComponents {
  readonly engine: Engine;
  readonly clock: Clock;
  readonly learner: HostedLearner;
  readonly partitions: PartitionSync;
  readonly transfer: WeightTransfer;
  readonly compression: CompressionSchedule;
}

/** The steps of one round, and the weights of its range afterward. */
interface TakenSteps {
  readonly report: RoundReport;
  /** The largest of the sizes that the learner has reported. */
  readonly stepSize: number;
  readonly upload: Upload;
}

/** Has a learner take the steps of a round, guards them, and syncs the round's partition. */
export class LearnerSync {
  readonly #components: LearnerSyncComponents;
  readonly #config: SwarmConfig;
  /** The correction of the gradients that the learner has yet to get. */
  #correction: LowRankFactors | null = null;
  #copyMs = 0;
  #hasWarned = false;

  constructor(components: LearnerSyncComponents, config: SwarmConfig) {
    this.#components = components;
    this.#config = config;
  }

  /** Trains and publishes the planned round. Throws TRAINING_DIVERGED if this peer must stop training. */
  async round(): Promise<void> {
    const { engine, learner, partitions, transfer } = this.#components;
    const { report, stepSize, upload } = await this.#takeSteps();
    const { loss, localSteps } = report;
    const samples = localSteps * this.#config.batchSize;
    const isUploaded = await this.guarded(async () => {
      await learner.guard.checkLoss(loss, samples);
      requireFinite(stepSize);
      learner.guard.checkStep(stepSize);
      this.#copying(() => transfer.upload(upload, localSteps));
      return true;
    });
    engine.rounds.copied(this.#copyMs, partitions.partition?.count ?? 1);
    this.#copyMs = 0;
    // Only the check of the update sees the weight. Those above judge the learner's own steps.
    const committed = await this.guarded(
      () => partitions.commit(report),
      () => partitions.amplification.backOff(),
    );
    if (isUploaded && committed) {
      learner.guard.accepted();
      if (committed.passEnergy !== null && !learner.guard.isOnProbation) partitions.amplification.recover();
    }
    await this.#updateVariates();
    this.#warnIfUncorrected();
    const harmful = await learner.findHarmful(loss, samples);
    if (harmful !== null) engine.node.exchange.expulsions!.accuse(harmful);
    await learner.expel(committed ?? partitions.planNext(false));
  }

  /** Adds the steps that no round has synced yet to the residual. A sync of the whole model must have been planned. */
  async flush(): Promise<void> {
    const { learner, transfer } = this.#components;
    const upload = await learner.call('readAll', { replaced: transfer.download(), added: transfer.collect() });
    await this.guarded(async () => transfer.upload(upload, 0));
  }

  /**
   * Returns the result of an action. If that finds that training has diverged, everything that is unpublished is discarded,
   * and the result is null. Throws TRAINING_DIVERGED if that keeps happening.
   *
   * @param backOff See `HostedLearner.recover`.
   */
  async guarded<T>(action: () => Promise<T>, backOff?: () => boolean): Promise<T | null> {
    const { engine, learner, transfer } = this.#components;
    try {
      return await action();
    } catch (error) {
      const problem = await learner.recover(error, backOff);
      transfer.revert();
      engine.node.reporter.discarded(engine.node.shard.number, problem);
      return null;
    }
  }

  async #takeSteps(): Promise<TakenSteps> {
    const { engine, clock, learner, partitions, transfer, compression } = this.#components;
    const { batchSize, limits, layout } = this.#config;
    const { steps: plannedSteps, collectSteps, partition } = partitions.next;
    const members = engine.node.split.contributing();
    const firstSamples = engine.node.metrics.swarm.samples();
    const stepsLeft = Math.ceil((limits.samples - firstSamples) / (members * batchSize));
    const localSteps = Math.max(1, Math.min(plannedSteps, stepsLeft));
    const report = { localSteps, loss: 0, computeMs: 0, pausedMs: 0 };
    let stepSize = 0;
    for (let taken = 0; ; taken += collectSteps) {
      const steps = Math.min(collectSteps, localSteps - taken);
      const swarmSamples = firstSamples + taken * members * batchSize;
      const compressionProgress = compression.progress(swarmSamples);
      const shared = await learner.sharedIfDue(compressionProgress);
      const changes = this.#copying(() => ({ replaced: transfer.download(), added: transfer.collect() }));
      const synced = taken + steps < localSteps ? null : (partition ?? { low: 0, high: layout.size });
      const { isMixed, isDense } = partitions.schedule;
      const request = {
        ...changes,
        phase: { isMixed, isDense },
        steps,
        swarmSamples,
        compressionProgress,
        ...(learner.traits.coversShards && { missingShards: engine.data.lostShards, deal: engine.data.deal(true) }),
        scale: engine.node.sites.share(members),
        shared,
        synced,
        correction: this.#correction,
      };
      const calledMs = clock.nowMs();
      const { loss, tookMs, upload, ...result } = await learner.call('train', request);
      if (result.data !== undefined) engine.data.record(result.data);
      this.#correction = null;
      report.loss += (loss * steps) / localSteps;
      report.computeMs += tookMs;
      // A call to the learner's thread can take longer than a small model's step.
      report.pausedMs += Math.max(0, Math.round(clock.nowMs() - calledMs - tookMs));

      stepSize = Math.max(stepSize, result.stepSize);
      if (upload !== null) return { report, stepSize, upload };
    }
  }

  async #updateVariates(): Promise<void> {
    const { learner, partitions } = this.#components;
    const { variates } = partitions;
    if (variates === null) return;
    const { announce, correction } = variates.takeOrders();
    if (correction) this.#correction = { ranks: correction, values: variates.correction };
    if (announce) variates.upload((await learner.call('factorize', announce)).values, 0, announce);
  }

  #warnIfUncorrected(): void {
    const { engine, partitions, learner } = this.#components;
    if (this.#hasWarned || !partitions.isUncorrected || learner.traits.coversShards) return;
    this.#hasWarned = true;
    const hint =
      partitions.variates === null
        ? 'mix the data, because untrusted peers have no control variates'
        : 'pass each gradient to correctGradient';
    engine.node.reporter.warn('GRADIENTS_UNCORRECTED', `the data of the peers differs, which slows training; ${hint}`);
  }

  #copying<T>(copy: () => T): T {
    const { clock } = this.#components;
    const startMs = clock.nowMs();
    const result = copy();
    this.#copyMs += clock.nowMs() - startMs;
    return result;
  }
}
