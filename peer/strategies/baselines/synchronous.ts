import { denseInt32Codec } from '../../../src/codecs/dense.ts';
import type { StrategyDefinition } from '../../../src/methods/definitions.ts';
import { allEntries } from '../all-entries.ts';
import { reducingBy } from '../collective.ts';
import { strategyFrom } from '../defined.ts';
import type { PinnedStrategy } from '../strategy.ts';
import { dense } from './dense.ts';

/** Ring all-reduce, as in PyTorch's DistributedDataParallel: peers average their gradients after every step. */
export const allReduce: PinnedStrategy = {
  ...dense,
  isCollective: true,
  createCoordinator: reducingBy('ring'),
  fixed: { ...dense.fixed, topology: 'direct' },
  // Every gradient is computed at the shared weights, without the residual's rounding errors.
  lookahead: 0,
  // The reduction sums fixed-point integers.
  encode: (part) => allEntries(part, denseInt32Codec),
};

/** Synchronous training with a parameter server. One of the peers acts as the server and also trains. */
export const parameterServer: PinnedStrategy = { ...allReduce, createCoordinator: reducingBy('server') };

/** Local SGD: each peer trains alone for several steps, and then all peers average their models. */
export const localSgd = asPublished({ name: 'local-sgd', localSteps: 16, synchronous: true });

/** DiLoCo: local SGD with an outer optimizer, which applies Nesterov momentum to the averaged update. */
export const diLoCo = asPublished({
  name: 'diloco',
  localSteps: 50,
  parameters: {
    outerLearningRate: { default: 0.7, min: 0, max: 10 },
    outerMomentum: { default: 0.9, min: 0, max: 1 },
  },
  createState: (size) => new Float32Array(size),
  outerOptimizer(update, { state: velocity, parameters: { outerLearningRate, outerMomentum } }) {
    for (let i = 0; i < update.length; i++) {
      velocity[i] = outerMomentum * velocity[i]! + update[i]!;
      update[i] = outerLearningRate * (update[i]! + outerMomentum * velocity[i]!);
    }
    return update;
  },
});

/** A baseline has one partition, and the lookahead of its definition. */
function asPublished<Parameter extends string, State>(
  definition: StrategyDefinition<Parameter, State>,
): PinnedStrategy {
  const { defaults: { lookahead, ...defaults } = {}, ...strategy } = strategyFrom(definition as StrategyDefinition);
  const fixed = { ...strategy.fixed, partitions: 1 };
  return { ...strategy, settable: ['localSteps', 'contribution'], defaults, fixed, lookahead: lookahead! };
}
