import { isFailure } from '../src/support/errors.ts';
import type { CheckpointStore } from './checkpoint/checkpoint-format.ts';
import { Checkpointer, DEFAULT_CHECKPOINT_SECONDS } from './checkpoint/checkpointer.ts';
import { Completion } from './completion.ts';
import type { PeerReport } from './events/events.ts';
import type { CoordinatorComponents } from './exchange/coordinator.ts';
import { isSynchronous } from './exchange/strategy.ts';
import { type Metrics, progressIntervalMs, reportOf } from './metrics.ts';
import { EvaluationPlan } from './progress/evaluation-plan.ts';
import type { ReplicaHost, ReplicaScores, SavedModel } from './replica/hosts/replica-host.ts';
import { RoundLoop } from './round-loop.ts';
import { Scoreboard } from './scoreboard.ts';
import { startUp } from './startup.ts';
import { strategyOf } from './strategies.ts';
import { SwarmNode, type SwarmNodeComponents, type SwarmNodeInit } from './swarm-node.ts';

export interface PeerComponents extends Omit<SwarmNodeComponents, 'allocate' | 'pause'> {
  readonly replica: ReplicaHost;
  /** Stores the peer's checkpoints. If omitted, no checkpoints are written. */
  readonly checkpoints?: CheckpointStore;
}

export interface PeerInit extends Pick<SwarmNodeInit, 'config' | 'shard' | 'identity' | 'join' | 'emit' | 'logBytes'> {
  /** Abort this signal to stop the peer early. */
  readonly signal: AbortSignal;
  /** The interval between checkpoints. Defaults to `DEFAULT_CHECKPOINT_SECONDS`. */
  readonly checkpointSeconds?: number | undefined;
}

/**
 * A peer that trains a learner. This class runs on the network thread and drives the peer's life cycle: start up,
 * train, shut down. The clock, the network and the replica are injected, so the same code also runs in the simulator.
 */
export class Peer {
  readonly #components: PeerComponents;
  readonly #init: PeerInit;
  readonly #node: SwarmNode;
  readonly #checkpoints: Checkpointer;
  readonly #completion: Completion;
  readonly #loop: RoundLoop;
  readonly #plan: EvaluationPlan;
  readonly #scoreboard: Scoreboard;
  readonly #overtime = new AbortController();

  /** Registers protocol handlers on the network. Nothing starts until `run` is called. Throws CONFIG_INVALID. */
  constructor(components: PeerComponents, init: PeerInit) {
    const { clock, replica, checkpoints } = components;
    const { config, shard, identity, signal } = init;
    const strategy = strategyOf(config.exchange);
    this.#components = components;
    this.#init = init;
    const node = new SwarmNode(components, {
      ...init,
      strategy: {
        ...strategy,
        createCoordinator: (parts: Omit<CoordinatorComponents, 'replica'>) =>
          strategy.createCoordinator?.({ ...parts, replica }) ?? {},
      },
      statePlace: checkpoints?.place,
      progress: () => ({ confirmedAtSamples: this.#plan.confirmedAtSamples, isStopped: this.#completion.isStopped }),
    });
    this.#node = node;
    const { metrics, reporter, exchange } = node;
    this.#plan = new EvaluationPlan(config, isSynchronous(strategy, config.exchange));
    this.#scoreboard = new Scoreboard(metrics, reporter, config.target);
    this.#checkpoints = new Checkpointer(
      { clock, replica, store: checkpoints ?? null, swarm: metrics.swarm, counters: metrics.counters, reporter },
      {
        manifest: config.manifest,
        peer: identity.peer,
        shard,
        parameters: config.layout.size,
        everyMs: 1000 * (init.checkpointSeconds ?? DEFAULT_CHECKPOINT_SECONDS),
      },
    );
    const parts = { ...metrics, clock, replica, exchange, plan: this.#plan, reporter };
    const onScores = (scores: ReplicaScores, swarmSamples: number) => this.#scored(scores, swarmSamples);
    this.#loop = new RoundLoop(
      { ...parts, checkpoints: this.#checkpoints },
      { config, strategy, identity, overtime: this.#overtime.signal, signal, onScores },
    );
    this.#completion = new Completion(
      { ...parts, loop: this.#loop },
      {
        planned: config.peers,
        signal,
        overtime: this.#overtime.signal,
        scoreboard: this.#scoreboard,
        enter: (state) => node.enter(state),
        announce: () => node.announce(),
        onScores,
        leave: () => this.#leave(),
      },
    );
  }

  /** The components that hold the peer's counters and progress. */
  get metrics(): Metrics {
    return this.#node.metrics;
  }

  /**
   * Joins the swarm, trains until the run ends, and returns the final report. All components are stopped before this
   * method returns or throws. Throws ADDRESS_UNAVAILABLE, JOIN_FAILED, MANIFEST_MISMATCH, STATE_UNUSABLE, or any error
   * from `ReplicaHost.start`.
   */
  async run(): Promise<PeerReport> {
    const { network, clock, replica } = this.#components;
    const cancel = clock.after(this.#init.config.limits.seconds * 1000, () => this.#overtime.abort());
    try {
      return await this.#node.unlessDuplicate(this.#live());
    } finally {
      cancel();
      try {
        await this.#node.stop();
      } finally {
        await Promise.all([network.stop(), replica.stop(), this.#checkpoints.written()]);
      }
    }
  }

  async #live(): Promise<PeerReport> {
    const { clock, replica } = this.#components;
    const { config, join, shard, signal } = this.#init;
    const node = this.#node;
    const { metrics, reporter } = node;
    await node.listen();
    await startUp(
      { node, clock, replica, checkpoints: this.#checkpoints },
      {
        config,
        join,
        shard,
        onSettled: (number) => this.#plan.begin(number),
        absorb: () => this.#loop.absorb(),
        signal: AbortSignal.any([signal, this.#overtime.signal]),
      },
    );
    node.tasks.every(progressIntervalMs(config.peers), () => this.#scoreboard.progress());
    const { scores, saved, completeness } = await this.#completion.run().catch((error) => this.#fail(error));
    const { file, replicaBytes } = saved;
    const denseBytes = 4 * config.totalParameters;
    const rest = { ...completeness, file, replicaBytes, denseBytes, invalidMessages: reporter.invalidMessages };
    const report = reportOf(metrics, scores, await replica.sumState(), rest);
    reporter.emit({ type: 'finished', report });
    return report;
  }

  /** Saves the last good model and rethrows the error. The other peers keep training. */
  async #fail(error: unknown): Promise<never> {
    const { isDuplicate, reporter } = this.#node;
    // After an identity clash, the components have already stopped and the model file belongs to the other process.
    if (isDuplicate) throw error;
    if (isFailure(error, 'TRAINING_DIVERGED')) reporter.warn(error.code, `stopped training: ${error.message}`);
    // If saving fails too, the first error is the one to report.
    const saved = await this.#completion.abandon().catch(() => null);
    if (saved?.file) reporter.warn('LAST_GOOD_MODEL', `saved the last good model to ${saved.file}`);
    throw error;
  }

  async #leave(): Promise<SavedModel> {
    this.#node.leave();
    await this.#checkpoints.saveNow();
    const saved = await this.#components.replica.saveModel();
    if (saved.problem !== undefined) this.#node.reporter.warn('REPLICA_NOT_WRITTEN', saved.problem);
    return saved;
  }

  #scored(scores: ReplicaScores, swarmSamples: number): void {
    this.#scoreboard.scored(scores, swarmSamples);
    if (!scores.fingerprintHolds) this.#node.exchange.catchUp?.heal();
    // Announce the result now, because other peers are waiting for confirmation of the target.
    if (scores.whole) this.#node.announce();
  }
}
