import type { SwarmConfig } from '../../src/swarm-config.ts';
import type { PublishingPolicy } from '../strategies/strategy.ts';
import type { CreateLearner } from './learner.ts';

/** Everything that the peers of a learner's run have in common. */
export interface LearnerSetup {
  readonly config: SwarmConfig;
  readonly strategy: PublishingPolicy;
  /** The initial weights in fixed point. Not modified. */
  readonly start: Int32Array;
  readonly createLearner: CreateLearner;
  /** Whether the learner of a shard will have a `weightStore`. Its weights then take no host memory. */
  readonly hasWeightStore?: (shard: number) => boolean;
}
