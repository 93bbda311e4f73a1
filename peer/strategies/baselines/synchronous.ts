import { denseInt32Codec } from '../../../src/codecs/dense.ts';
import type { SwarmConfig } from '../../../src/config/swarm-config.ts';
import type { Strategy } from '../strategy.ts';
import { parameterValues } from '../strategy.ts';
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

const { localSteps: _, ...fixedForLocalSteps } = allReduce.fixed;

/** Local SGD: each peer trains alone for several steps, and then all peers average their models. */
export const localSgd: Strategy = {
  ...allReduce,
  settable: ['localSteps', 'contribution'],
  defaults: { localSteps: 16 },
  fixed: fixedForLocalSteps,
  settings:
    ({ exchange }) =>
    () => ({ localSteps: exchange.localSteps, partitions: 1, density: 1 }),
  // Steps are scaled by 1/n for averaging. The lookahead undoes that scaling, so that local training takes full steps.
  lookahead: 'recent',
};

const DILOCO_PARAMETERS = {
  outerLearningRate: { default: 0.7, min: 0, max: 10 },
  outerMomentum: { default: 0.9, min: 0, max: 1 },
};

/** DiLoCo: local SGD with an outer optimizer, which applies Nesterov momentum to the averaged update. */
export const diLoCo: Strategy = {
  ...localSgd,
  defaults: { localSteps: 50 },
  parameters: DILOCO_PARAMETERS,
  createCoordinator: reducingBy('ring', nesterovOuterStep),
};

function nesterovOuterStep({ layout, exchange }: SwarmConfig): OuterStep {
  const { outerLearningRate, outerMomentum } = parameterValues(exchange, DILOCO_PARAMETERS);
  const velocity = new Float64Array(layout.size);
  return (sum) => {
    for (let i = 0; i < sum.length; i++) {
      const step = sum[i]!;
      velocity[i] = outerMomentum * velocity[i]! + step;
      sum[i] = Math.round(outerLearningRate * (step + outerMomentum * velocity[i]!));
    }
  };
}
