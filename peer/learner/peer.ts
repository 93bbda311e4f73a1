import { manifestDigest } from '../../src/config/run-identity.ts';
import { isMethodFailure } from '../../src/methods/checked-method.ts';
import { isFailure } from '../../src/support/errors.ts';
import { linkedAbort } from '../../src/support/linked-abort.ts';
import type { SavedRun } from '../checkpoint/checkpoint.ts';
import { requireSameRun } from '../checkpoint/saved-manifest.ts';
import type { Engine, EngineInit } from '../engine/engine.ts';
import { progressIntervalMs, reportOf } from '../engine/metrics.ts';
import type { PeerReport } from '../events/events.ts';
import type { Completeness } from '../membership/split-watch.ts';
import { loadStrategy } from '../strategies/registry.ts';
import { isSynchronous } from '../strategies/strategy.ts';
import { CompressionSchedule } from './compression-schedule.ts';
import { DefaultRounds } from './default-rounds.ts';
import { EvaluationPlan } from './evaluation-plan.ts';
import type { SavedModel } from './hosted-learner.ts';
import type { ReplicaScores } from './learner-runner.ts';
import { PinnedRounds } from './pinned-rounds.ts';
import type { PeerComponents, Rounds, RoundsInit } from './rounds.ts';
import { Scoreboard } from './scoreboard.ts';
import { collectVotes } from './target-vote.ts';
import { TimeLimit } from './time-limit.ts';
import { TrainingLoop } from './training-loop.ts';

export interface PeerInit
  extends Pick<
    EngineInit,
    'config' | 'shard' | 'identity' | 'join' | 'job' | 'emit' | 'logBytes' | 'checkpointSeconds'
  > {
  /** Abort this signal to stop the peer early. */
  readonly signal: AbortSignal;
  /** Converts the run that a checkpoint names to the form of `config.manifest`. */
  readonly upgradeRun?: (saved: SavedRun) => SavedRun;
}

/** A peer's saved model and its final scores. */
interface Outcome {
  readonly scores: ReplicaScores;
  readonly saved: SavedModel;
  readonly completeness: Completeness;
}

/** The engine's client for a `Learner`. It adds the training loop, evaluation, the vote on the target and the model file. */
export class Peer {
  readonly #components: PeerComponents;
  readonly #init: PeerInit;
  readonly engine: Engine;
  readonly #loop: TrainingLoop;
  readonly #plan: EvaluationPlan;
  readonly #scoreboard: Scoreboard;
  readonly #time: TimeLimit;
  readonly #rounds: Rounds;

  constructor(components: PeerComponents, init: PeerInit) {
    const { config, signal } = init;
    const strategy = loadStrategy(config);
    const { exchange, manifest } = config;
    const compression = new CompressionSchedule(config);
    const time = new TimeLimit(components.clock, config.limits.seconds);
    const common: RoundsInit = {
      ...init,
      compression,
      run: {
        describe: () => ({
          kind: 'manifest',
          digest: manifestDigest(manifest),
          json: JSON.stringify(manifest),
          elapsedMs: time.elapsedMs,
        }),
        requireSame: (saved, place) => {
          requireSameRun(init.upgradeRun?.(saved) ?? saved, manifest, place);
          if (saved.kind === 'manifest') time.resume(saved.elapsedMs ?? 0);
        },
      },
      status: () => ({
        confirmedAtSamples: this.#plan.confirmedAtSamples,
        compressionStart: compression.earlyStart ?? undefined,
        isOvertime: time.signal.aborted,
      }),
    };
    const rounds = strategy.isPlanned
      ? new DefaultRounds(components, common)
      : new PinnedRounds(components, common, strategy);
    const { engine } = rounds;
    this.#time = time;
    this.#rounds = rounds;
    this.#components = components;
    this.#init = init;
    this.engine = engine;
    this.#plan = new EvaluationPlan(config, isSynchronous(strategy, exchange), compression);
    this.#scoreboard = new Scoreboard(engine.node.metrics, engine.node.reporter, config.target);
    this.#loop = new TrainingLoop(
      { rounds, learner: components.learner, plan: this.#plan, compression, time },
      { config, signal, onScores: (...args) => this.#scored(...args) },
    );
  }

  /**
   * Joins the swarm, trains until the run ends, and returns the final report. All components are stopped before this
   * method returns or throws. Throws TRAINING_DIVERGED, SAVE_FAILED and the errors of `Engine.join`.
   */
  async run(): Promise<PeerReport> {
    this.#time.start();
    try {
      return await this.engine.node.unlessDuplicate(this.#live());
    } finally {
      this.#time.stop();
      await this.engine.stop();
    }
  }

  async #live(): Promise<PeerReport> {
    const { config, signal } = this.#init;
    const { metrics, reporter, tasks } = this.engine.node;
    const end = AbortSignal.any([signal, this.#time.joinSignal]);
    await this.#join(end);
    tasks.every(progressIntervalMs(config.peers), () => this.#scoreboard.progress());
    const { scores, saved, completeness } = await this.#train().catch((error) => this.#fail(error));
    const { file, replicaBytes } = saved;
    const denseBytes = 4 * config.totalParameters;
    const rest = { ...completeness, file, replicaBytes, denseBytes, invalidMessages: reporter.invalidMessages };
    const missingShards = this.#components.learner.traits.coversShards ? [] : this.engine.missingShards();
    const { isCompressed } = scores;
    if (isCompressed === false) this.#warnOfUnfinishedCompression();
    const sumState = await this.#components.learner.host.sumState();
    const report = reportOf(metrics, scores, sumState, {
      ...rest,
      ...(isCompressed !== undefined && { isCompressed }),
      ...(missingShards.length > 0 && !signal.aborted && { missingShards }),
    });
    reporter.emit({ type: 'finished', report });
    if (saved.failure !== undefined) throw saved.failure;
    return report;
  }

  async #join(end: AbortSignal): Promise<void> {
    const { watchJoin = (joining) => joining } = this.#components;
    const abandon = linkedAbort(end);
    try {
      await watchJoin(this.#rounds.join({ onSettled: (shard) => this.#plan.begin(shard) }, abandon.signal));
    } catch (error) {
      abandon.abort();
      throw error;
    }
  }

  /** The target applies to the saved model, so all peers resume training if the last updates made the model miss it. */
  async #train(): Promise<Outcome> {
    const engine = this.engine;
    const { signal } = this.#init;
    while (true) {
      const reason = await this.#loop.run();
      const stopped = this.#scoreboard.milestone(this.#components.clock.nowMs());
      if (reason === 'asked') {
        const completeness = await this.#rounds.leave(reason);
        // Save before evaluating, because the process may be killed soon after a stop request.
        return { completeness, saved: await this.#save(), scores: await this.#evaluateFinal() };
      }
      const completeness = await this.#rounds.finish({ reason, signal, overtime: this.#time.signal });
      const scores = await this.#evaluateFinal();
      // Other peers may hold a different model, so this one cannot speak for the swarm.
      if (completeness.cutOff) return { scores, completeness, saved: await this.#save() };
      const holds = this.#plan.recordFinalScores(scores, this.engine.node.metrics.swarm.samples());
      const isReached = await this.#vote(holds, reason === 'target');
      if (isReached) this.#scoreboard.converged(stopped);
      if (isReached || reason !== 'target') return { scores, completeness, saved: await this.#save() };
      const problem = 'the model no longer meets the target after the final updates; resuming training';
      engine.node.reporter.warn('TARGET_LOST', problem);
      this.#plan.recordMiss();
      // A peer that voted yes has announced the `left` state, so it needs a new origin to resume.
      if (holds) await engine.renewOrigin();
      this.#rounds.resume();
    }
  }

  /** Evaluates the model in the form in which it would be saved. */
  async #evaluateFinal(): Promise<ReplicaScores> {
    const swarmSamples = this.engine.node.metrics.swarm.samples();
    const { warnings = [], ...scores } = await this.#components.learner.evaluate('final', swarmSamples);
    for (const { code, message } of warnings) this.engine.node.reporter.emit({ type: 'warning', code, message });
    this.#scored(scores, swarmSamples);
    return scores;
  }

  /** Announces this peer's vote on the target, and returns the majority's result. */
  async #vote(holds: boolean, mayGoOn: boolean): Promise<boolean> {
    const { node } = this.engine;
    const { members, inbox, swarm } = node.metrics;
    const { config, signal } = this.#init;
    const goesOn = !holds && mayGoOn;
    if (goesOn) await this.engine.renewOrigin();
    node.enter(goesOn ? 'ready' : 'left');
    const verdict = () => this.#plan.verdict(members, inbox.taken.digest(), swarm.samples());
    const vote = { planned: config.peers, verdict, announce: () => node.announce(), signal };
    return (await collectVotes({ clock: this.#components.clock, members }, vote)) ?? holds;
  }

  /** Delivers the remaining valid updates, saves the last good state, and rethrows the error. The others keep training. */
  async #fail(error: unknown): Promise<never> {
    const { learner } = this.#components;
    const { isDuplicate, reporter } = this.engine.node;
    // After an identity clash, the components have already stopped and the model file belongs to the other process.
    if (isDuplicate) throw error;
    if (isFailure(error, 'TRAINING_DIVERGED')) reporter.warn('TRAINING_DIVERGED', `stopped training: ${error.message}`);
    if (isMethodFailure(error)) reporter.warn('METHOD_FAILED', `stopped training: ${error.message}`);
    // The failure may have broken the compute backend. Whatever else fails now, the first error is the one to report.
    const steps = [() => this.#rounds.leave(null), () => this.engine.checkpoints.saveNow(), () => learner.rollBack()];
    for (const step of steps) await step().catch(() => {});
    const saved = await learner.saveModel().catch(() => null);
    if (saved?.file) reporter.warn('LAST_GOOD_MODEL', `saved the last good model to ${saved.file}`);
    if (saved?.file && this.#init.config.compresses && !this.#scoreboard.isCompressed)
      this.#warnOfUnfinishedCompression();
    throw error;
  }

  #warnOfUnfinishedCompression(): void {
    const problem = 'training ended before the model had its density or size, so its file is larger';
    this.engine.node.reporter.warn('COMPRESSION_UNFINISHED', `${problem}; train longer, or use murmur shrink`);
  }

  /** Announces the departure, and writes the final checkpoint and the model file. */
  async #save(): Promise<SavedModel> {
    const { node } = this.engine;
    node.leave();
    await this.engine.checkpoints.saveNow();
    const failure = this.engine.checkpoints.saveFailure;
    return { ...(failure && { failure }), ...(await this.#components.learner.saveModel()) };
  }

  #scored(scores: ReplicaScores, swarmSamples: number): void {
    this.#scoreboard.scored(scores, swarmSamples);
    this.engine.heal(scores);
    // Announce the result now, because other peers are waiting for confirmation of the target.
    if (scores.whole) this.engine.node.announce();
  }
}
