import type { Strategy } from '../exchange/strategy.ts';
import type { OuterStep } from './collective.ts';
import { reducingBy } from './collective.ts';
import { localSgd } from './local-sgd.ts';

const RATE = 0.7;
const MOMENTUM = 0.9;

/** DiLoCo: as local SGD, but all take a step with Nesterov's momentum along the mean of their models (docs/comparison.md). */
export const diLoCo: Strategy = {
  ...localSgd,
  learnsAs: 'diloco',
  fixed: { ...localSgd.fixed, localSteps: 50 },
  createCoordinator: reducingBy('ring', nesterovOuterStep),
};

function nesterovOuterStep(size: number): OuterStep {
  const velocity = new Float64Array(size);
  return (sum) => {
    for (let i = 0; i < sum.length; i++) {
      const step = sum[i]!;
      velocity[i] = MOMENTUM * velocity[i]! + step;
      sum[i] = Math.round(RATE * (step + MOMENTUM * velocity[i]!));
    }
  };
}
