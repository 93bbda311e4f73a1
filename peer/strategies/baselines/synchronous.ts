import { denseInt32Codec } from '../../../src/codecs/dense.ts';
import type { Strategy } from '../strategy.ts';
import { type OuterStep, reducingBy } from './collective.ts';
import { allEntries, dense } from './dense.ts';

/** Ring all-reduce, as in PyTorch's DistributedDataParallel: peers average their gradients after every step. */
export const allReduce: Strategy = {
  ...dense,
  isCollective: true,
  createCoordinator: reducingBy('ring'),
  fixed: { ...dense.fixed, topology: 'direct' },
  // The reduction sums fixed-point integers.
  encode: (part) => allEntries(part, denseInt32Codec),
};

/** Synchronous training with a parameter server. One of the peers acts as the server and also trains. */
export const parameterServer: Strategy = { ...allReduce, createCoordinator: reducingBy('server') };

/** Local SGD: each peer trains alone for several steps, and then all peers average their models. */
export const localSgd: Strategy = {
  ...allReduce,
  fixed: { ...allReduce.fixed, localSteps: 16 },
  settings:
    ({ exchange }) =>
    () => ({ localSteps: exchange.localSteps, partitions: 1, density: 1 }),
  // Steps are scaled by 1/n for averaging. The lookahead undoes that scaling, so that local training takes full steps.
  lookahead: 'recent',
};

const OUTER_LEARNING_RATE = 0.7;
const OUTER_MOMENTUM = 0.9;

/** DiLoCo: local SGD with an outer optimizer, which applies Nesterov momentum to the averaged update. */
export const diLoCo: Strategy = {
  ...localSgd,
  fixed: { ...localSgd.fixed, localSteps: 50 },
  createCoordinator: reducingBy('ring', nesterovOuterStep),
};

function nesterovOuterStep(size: number): OuterStep {
  const velocity = new Float64Array(size);
  return (sum) => {
    for (let i = 0; i < sum.length; i++) {
      const step = sum[i]!;
      velocity[i] = OUTER_MOMENTUM * velocity[i]! + step;
      sum[i] = Math.round(OUTER_LEARNING_RATE * (step + OUTER_MOMENTUM * velocity[i]!));
    }
  };
}
