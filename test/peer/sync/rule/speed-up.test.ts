import { expect, test } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import { LoopWorld } from '../../../support/loop-world.ts';

const SIDE = 128;
const STEPS = 120;
/** A few inputs have a high curvature, which limits the learning rate. All others converge slowly. */
const CURVATURES = Array.from({ length: SIDE }, (_, input) => (input % 32 === 5 ? 1 : 0.004));
const random = seededRandom('noisy quadratic');
const target = Float32Array.from({ length: SIDE ** 2 }, () => random.normal());
const noise = Float32Array.from({ length: 16 * SIDE ** 2 }, () => random.normal());

/** The noisy quadratic model of Zhang et al., arXiv 1907.04164: the gradient's covariance is proportional to the Hessian. */
function noisyQuadratic(isTransposed: boolean) {
  const curvatures = target.map((_, at) => CURVATURES[isTransposed ? Math.floor(at / SIDE) : at % SIDE]!);
  const lossOf = (weights: Float32Array) =>
    weights.reduce((sum, value, at) => sum + curvatures[at]! * (value - target[at]!) ** 2, 0);
  const sgd = (weights: Float32Array, steps: number, seed: number) => {
    const batches = seededRandom(seed);
    let step = 0;
    return () => {
      const rate = Math.min(1, 4 * (1 - step++ / steps)) / 2;
      const shift = batches.below(noise.length - weights.length);
      for (let at = 0; at < weights.length; at++) {
        const curvature = curvatures[at]!;
        weights[at]! -=
          rate * (curvature * (weights[at]! - target[at]!) + 0.5 * Math.sqrt(curvature) * noise[shift + at]!);
      }
    };
  };
  return { lossOf, sgd };
}

// With a mean, the flat directions lag. With a plain sum, the sharp ones overshoot.
test.each([
  { layout: 'outputs first', streaming: 'never', speedUp: 2.5 },
  { layout: 'outputs last', streaming: 'never', speedUp: 2.5 },
  // A partition has only 21 rows here, so more of its change counts as dominant.
  { layout: 'outputs first', streaming: 'auto', speedUp: 2 },
] as const)(
  'four peers beat one machine with $speedUp times the steps ($layout, streaming: $streaming)',
  async (setting) => {
    const isTransposed = setting.layout === 'outputs last';
    const { lossOf, sgd } = noisyQuadratic(isTransposed);
    const alone = new Float32Array(SIDE ** 2);
    const step = sgd(alone, setting.speedUp * STEPS, 9);
    for (let count = 0; count < setting.speedUp * STEPS; count++) step();

    const model = { size: SIDE ** 2, shapes: [[SIDE, SIDE]], outputAxes: [isTransposed ? 'last' : 'first'] as const };
    const world = new LoopWorld(undefined, { ...model, initial: 0, stepMs: 50, streaming: setting.streaming });
    await world.run(async () => {
      const loops = await world.joinAll(4);
      await Promise.all(loops.map((loop, shard) => loop.train(STEPS, sgd(loop.weights, STEPS, shard))));
      await Promise.all(loops.map((loop) => loop.finish()));
    });
    expect(lossOf(world.loops[0]!.weights)).toBeLessThan(lossOf(alone));
  },
);
