import type { ArrivedFrame } from '../../peer/accumulator/update-frames.ts';
import { ResidualSelector } from '../../peer/accumulator/vectors/residual-selector.ts';
import { HostedLearner } from '../../peer/learner/hosted-learner.ts';
import type { LearnerSetup } from '../../peer/learner/learner.ts';
import { answerCall, type SendCall } from '../../peer/learner/learner-calls.ts';
import { LearnerRunner } from '../../peer/learner/learner-runner.ts';
import { PlainRule } from '../../peer/strategies/plain-rule.ts';
import { partitionRange } from '../../src/sum/delta.ts';
import { seededRandom } from '../../src/support/random.ts';
import { VirtualClock } from '../../src/system/virtual-clock.ts';
import { checkpointHead } from './checkpoints.ts';
import { pinnedStrategyOf } from './manifest.ts';

export const originOf = (shard: number) => `peer-${shard}/000000000000000${shard}`;
export const clock = new VirtualClock(1_790_000_000_000);

export interface SteppedTrainerInit {
  readonly shard?: number;
  readonly origin?: string;
  readonly checkpoint?: Uint8Array;
  /** Defaults to a learner in this thread. */
  readonly send?: SendCall;
}

/** A learner and its accumulator without an engine or a network, so that a test decides when each round runs. */
export class SteppedTrainer extends HostedLearner {
  readonly #config: LearnerSetup['config'];
  readonly #rule = new PlainRule(1, this.host.accumulator);
  #rounds = 0;

  static async start(setup: LearnerSetup, init: SteppedTrainerInit = {}): Promise<SteppedTrainer> {
    const trainer = new SteppedTrainer(setup, init);
    await trainer.host.start(init.checkpoint ?? null);
    return trainer;
  }

  constructor(setup: LearnerSetup, { shard = 0, origin = originOf(shard), send }: SteppedTrainerInit) {
    const runner = send ? null : new LearnerRunner(setup, clock, shard);
    super({ clock, send: send ?? ((call) => answerCall(runner!, call)), pause: async () => {} }, { ...setup, origin });
    this.#config = setup.config;
  }

  /** Takes the steps of a round of the manifest's pinned plan, and publishes its partition. */
  async round(swarmSamples = 0): Promise<{ loss: number; frame: ArrivedFrame }> {
    const config = this.#config;
    const { accumulator } = this.host;
    const strategy = pinnedStrategyOf(config);
    const { localSteps, partitions, density } = strategy.settings(config)(swarmSamples);
    const compressionProgress = swarmSamples / config.limits.samples;
    const { loss, upload } = await this.call('train', {
      shared: await this.sharedIfDue(compressionProgress),
      replaced: { offset: 0, values: this.#rule.handOut() },
      added: [],
      steps: localSteps,
      swarmSamples,
      compressionProgress,
      scale: 1,
      correction: null,
      synced: { low: 0, high: accumulator.size },
    });
    this.#rule.accumulate(upload!.values);
    const partition = this.#rounds++ % partitions;
    const selector = new ResidualSelector(accumulator, seededRandom(1), config.exchange);
    const range = partitionRange(partition, partitions, accumulator.size);
    const coded = strategy.encode({ config, accumulator, selector, shard: 0, range, density, mask: upload!.mask });
    const [frame] = await this.host.publish([{ ...coded, partition, partitions, samples: 0, residualMs: 0 }]);
    return { loss, frame: { origin: accumulator.origin, bytes: frame!.bytes } };
  }

  /** Runs rounds, and returns their frames. */
  async train(rounds: number, swarmSamples = 0): Promise<ArrivedFrame[]> {
    const frames: ArrivedFrame[] = [];
    for (let round = 0; round < rounds; round++) frames.push((await this.round(swarmSamples)).frame);
    return frames;
  }

  async modelFile(): Promise<Uint8Array> {
    return this.call('save', { sum: this.host.accumulator.sum.values.slice(), offset: null });
  }

  async checkpoint(): Promise<Uint8Array> {
    return (await this.host.checkpoint(checkpointHead)) as Uint8Array;
  }
}
