import type { Factors } from '../../protocols/variates/messages.ts';
import { requireFinite } from '../../src/sum/fixed-point.ts';
import type { Clock } from '../../src/support/clock.ts';
import { isFailure } from '../../src/support/errors.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import type { Engine } from '../engine/engine.ts';
import type { PartitionSync, RoundReport } from '../sync/partition-sync.ts';
import type { CompressionSchedule } from './compression-schedule.ts';
import type { StreamedHost } from './hosted-learner.ts';
import type { Upload } from './learner-runner.ts';
import type { SharedCopy } from './streamed/own-weights.ts';
import type { WeightTransfer } from './weight-transfer.ts';

export interface LearnerSyncComponents {
  readonly engine: Engine;
  readonly clock: Clock;
  readonly host: StreamedHost;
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
  #correction: Factors | null = null;
  /** The interval of `Learner.sharedRefreshes` in which the learner last got the shared sum. */
  #refreshedIn = -1;
  #copyMs = 0;
  #hasWarned = false;

  constructor(components: LearnerSyncComponents, config: SwarmConfig) {
    this.#components = components;
    this.#config = config;
  }

  /** Trains and publishes the planned round. Throws TRAINING_DIVERGED if this peer must stop training. */
  async round(): Promise<RoundReport> {
    const { host, partitions, transfer } = this.#components;
    const { report, stepSize, upload } = await this.#takeSteps();
    const { loss, localSteps } = report;
    const isUploaded = await this.guarded(async () => {
      await host.guard.checkLoss(loss, localSteps * this.#config.batchSize);
      requireFinite(stepSize);
      host.guard.checkStep(stepSize);
      this.#copying(() => transfer.upload(upload, localSteps));
    });
    partitions.advance(localSteps);
    partitions.copied(this.#copyMs);
    this.#copyMs = 0;
    partitions.endRound(report);
    const isPublished = await this.guarded(() => partitions.publish());
    if (isUploaded && isPublished) host.guard.accepted();
    await this.#updateVariates();
    this.#warnIfUncorrected();
    return report;
  }

  /** Adds the steps that no round has synced yet to the residual. A sync of the whole model must have been planned. */
  async flush(): Promise<void> {
    const { host, transfer } = this.#components;
    const upload = await host.learner.call('readAll', { replaced: transfer.download(), added: transfer.collect() });
    await this.guarded(async () => transfer.upload(upload, 0));
  }

  /**
   * Runs an action, and returns whether it succeeded. If it finds that training has diverged, everything that is unpublished
   * is discarded. Throws TRAINING_DIVERGED if that keeps happening.
   */
  async guarded(action: () => Promise<unknown>): Promise<boolean> {
    const { engine, host, transfer } = this.#components;
    try {
      await action();
      return true;
    } catch (error) {
      if (!isFailure(error) || error.failure.code !== 'TRAINING_DIVERGED') throw error;
      host.replica.core.discardResidual();
      transfer.revert();
      await host.learner.call('reset');
      if (!host.guard.rejected(error)) throw error;
      engine.node.reporter.discarded(engine.node.shard.number, error.failure.problem);
      return false;
    }
  }

  async #takeSteps(): Promise<TakenSteps> {
    const { engine, clock, host, partitions, transfer, compression } = this.#components;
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
      const shared = await this.#sharedIfDue(compressionProgress);
      const changes = this.#copying(() => ({ replaced: transfer.download(), added: transfer.collect() }));
      const synced = taken + steps < localSteps ? null : (partition ?? { low: 0, high: layout.size });
      const { isMixed, isDense } = partitions.schedule;
      const request = {
        ...changes,
        phase: { isMixed, isDense },
        steps,
        swarmSamples,
        compressionProgress,
        site: engine.node.sites.share(members),
        shared,
        synced,
        correction: this.#correction,
      };
      const calledMs = clock.nowMs();
      const { loss, tookMs, upload, ...result } = await host.learner.call('train', request);
      this.#correction = null;
      report.loss += (loss * steps) / localSteps;
      report.computeMs += tookMs;
      // A call to the learner's thread can take longer than a small model's step.
      report.pausedMs += Math.max(0, Math.round(clock.nowMs() - calledMs - tookMs));

      stepSize = Math.max(stepSize, result.stepSize);
      if (upload !== null) return { report, stepSize, upload };
    }
  }

  async #sharedIfDue(progress: number): Promise<SharedCopy | null> {
    const { host } = this.#components;
    const { sharedRefreshes } = host.traits;
    if (sharedRefreshes !== null) {
      const interval = Math.floor(progress * sharedRefreshes);
      if (interval <= this.#refreshedIn) return null;
      this.#refreshedIn = interval;
    }
    return host.readShared();
  }

  async #updateVariates(): Promise<void> {
    const {
      host,
      partitions: { variates },
    } = this.#components;
    if (variates === null) return;
    const { announce, correction } = variates.takeOrders();
    if (correction) this.#correction = { ranks: correction, values: variates.correction };
    if (announce) variates.upload((await host.learner.call('factorize', announce)).values, 0, announce);
  }

  #warnIfUncorrected(): void {
    const { engine, partitions } = this.#components;
    if (this.#hasWarned || !partitions.isUncorrected) return;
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
