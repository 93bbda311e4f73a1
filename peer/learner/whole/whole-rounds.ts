import { MAX_SPARSE_RATE } from '../../../src/codecs/rate-encoder.ts';
import type { FinishOptions, FinishReason } from '../../engine/completion.ts';
import { Engine } from '../../engine/engine.ts';
import type { WaitOptions } from '../../engine/round-driver.ts';
import type { StartupHooks } from '../../engine/startup.ts';
import type { Completeness } from '../../membership/split-watch.ts';
import type { Coordinator } from '../../strategies/coordinator.ts';
import type { Strategy } from '../../strategies/strategy.ts';
import type { CompressionSchedule } from '../compression-schedule.ts';
import type { LearnerHost } from '../learner-host.ts';
import type { Rounds, RoundsComponents, RoundsInit } from '../rounds.ts';

/** The rounds of a pinned plan or a baseline. Each applies, trains and encodes in one call to the replica's thread. */
export class WholeRounds implements Rounds {
  readonly engine: Engine;
  readonly #replica: LearnerHost;
  readonly #strategy: Strategy;
  readonly #compression: CompressionSchedule;
  #coordinator: Coordinator = {};

  constructor(components: RoundsComponents<LearnerHost>, init: RoundsInit, strategy: Strategy) {
    const { replica } = components;
    const { config } = init;
    this.#replica = replica;
    this.#strategy = strategy;
    this.#compression = init.compression;
    this.engine = new Engine(components, {
      ...init,
      planning: {
        pinned: strategy.settings(config),
        partitions: 1,
        maxRate: MAX_SPARSE_RATE,
        budget: config.exchange.budgetBytesPerSecond,
        streaming: 'never',
        mayWait: false,
      },
      createDelivery: (parts) => (this.#coordinator = strategy.createCoordinator?.({ ...parts, replica }) ?? {}),
      createSwarmClock: strategy.createSwarmClock,
    });
  }

  get isLockstep(): boolean {
    return this.#coordinator.isLockstep ?? false;
  }

  join(hooks: StartupHooks, signal: AbortSignal): Promise<void> {
    return this.engine.join(hooks, signal);
  }

  async train(wait: Omit<WaitOptions, 'isBlocked'>): Promise<void> {
    const { rounds, node } = this.engine;
    const { counters } = node.metrics;
    const bound = { ...wait, isBlocked: () => this.#coordinator.isBlocking ?? false };
    counters.blocked(await rounds.wait(bound));
    if (node.exchange.catchUp.ready) await rounds.absorb();
    const input = { arrived: rounds.takeArrived(), ...rounds.begin() };
    const compressionProgress = this.#compression.progress(input.swarmSamples);
    const output = await this.#replica.round({ ...input, compressionProgress });
    rounds.end({ ...output, published: output });
    await this.engine.checkpoints.saveIfDue();
    if (this.#strategy.isCollective) counters.blocked(await rounds.wait(bound));
  }

  async finish(options: FinishOptions): Promise<Completeness> {
    await this.#coordinator.pause?.();
    return this.engine.finish(options);
  }

  resume(): void {
    this.#coordinator.resume?.();
    this.engine.resume();
  }

  async leave(reason: FinishReason | null): Promise<Completeness> {
    try {
      await this.#coordinator.pause?.();
    } catch (error) {
      // After a failure, the updates that were published still have to be delivered.
      if (reason !== null) throw error;
    }
    return this.engine.leave(reason, true);
  }
}
