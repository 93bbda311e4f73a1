import { describe, expect, test } from 'vitest';
import { pruners } from '../../../../trainer/compression/pruners/pruners.ts';
import { modelSpecOf } from '../../../../trainer/models/model-spec.ts';
import { topologyOf } from '../../../../trainer/models/zoo.ts';
import { layoutOf } from '../../../support/layouts.ts';

const layout = layoutOf([
  { name: 'first/kernel', shape: [2, 2] },
  { name: 'last/kernel', shape: [2, 3] },
]);

type Gradient = readonly [weights: readonly number[], gradient: readonly number[]];

/** Returns a pruner's importance scores after it has seen these gradients. */
function worths(name: string, parameters: readonly number[], gradients: readonly Gradient[] = []): number[] {
  const judge = pruners.get(name)!.createScorer!(layout);
  for (const [weights, gradient] of gradients) judge.learn!(Float32Array.from(weights), Float32Array.from(gradient));
  const into = new Float32Array(layout.size);
  judge.writeScores(Float32Array.from(parameters), into);
  return [...into];
}

const parameters = [1, -2, 3, -4, 1, 1, 1, 2, 2, 2];

describe('the importance of a weight', () => {
  test('in Optimal Brain Damage is its magnitude times its RMS gradient', () => {
    expect(worths('optimal-brain-damage', parameters)).toEqual(parameters.map(Math.abs));
    const gradients = [3, 4].map((value): Gradient => [parameters, parameters.map((_, i) => (i === 1 ? value : 0))]);
    const [first, second] = worths('optimal-brain-damage', parameters, gradients);
    expect(first).toBe(0);
    expect(second).toBeCloseTo(2 * Math.sqrt((3 ** 2 + 4 ** 2) / 2), 5);
  });

  test('falls back to its magnitude before the first gradient, as after a restart', () => {
    for (const name of ['optimal-brain-damage', 'movement']) {
      expect(worths(name, parameters).map(Math.abs)).toEqual(parameters.map(Math.abs));
    }
  });

  test('in movement pruning grows as the weight moves away from zero', () => {
    // A step goes against the gradient: the first two grow, the third shrinks, the fourth stays.
    const moved = worths('movement', parameters, [[parameters, [-1, 1, 1, 0, 0, 0, 0, 0, 0, 0]]]);
    expect(moved[1]!).toBeGreaterThan(moved[0]!);
    expect(moved[0]!).toBeGreaterThan(moved[3]!);
    expect(moved[3]!).toBeGreaterThan(moved[2]!);
    expect(moved.slice(4)).toEqual([1, 1, 1, 1, 1, 1]);
  });

  test('in filter pruning is the mean magnitude of its column, or of its row in the output layer', () => {
    expect(worths('filters', parameters)).toEqual([2, 3, 2, 3, 1, 1, 1, 2, 2, 2]);
  });
});

describe('learned thresholds', () => {
  /** Scores both tensors after many gradients that shrink or grow the weights of the first. */
  const learned = (direction: number) => {
    const weights = Float32Array.of(1, 1, 1, 1, 1, 1, 1, 1, 1, 1);
    const judge = pruners.get('learned-thresholds')!.createScorer!(layout);
    const gradient = Float32Array.of(direction, direction, direction, direction, 0, 0, 0, 0, 0, 0);
    for (let i = 0; i < 320; i++) judge.learn!(weights, gradient);
    const into = new Float32Array(layout.size);
    judge.writeScores(weights, into);
    return [into[0]!, into[4]!];
  };

  test('rise if pruning more would lower the loss, and fall otherwise', () => {
    const [gone, other] = learned(1);
    const [missed] = learned(-1);
    expect(gone!).toBeLessThan(0.9 * other!);
    expect(missed!).toBeGreaterThan(1.1 * other!);
  });
});

test('variational dropout adds noise to insensitive weights and scores them lower', () => {
  const judge = pruners.get('variational-dropout')!.createScorer!(layout);
  const own = new Float32Array(layout.size).fill(0.1);
  for (let i = 0; i < 8000; i++) {
    const weights = own.slice();
    judge.addNoise!(weights);
    // The loss depends only on the second tensor, and rises steeply as its weights change.
    judge.learn!(
      weights,
      weights.map((weight, k) => (k < 4 ? 0 : 1000 * (weight - own[k]!))),
    );
  }
  const into = new Float32Array(layout.size);
  judge.writeScores(own, into);
  expect(Math.max(...into.slice(0, 4))).toBeLessThan(0.5 * Math.min(...into.slice(4)));
});

describe('pruning by the scales of batch norms', () => {
  const pruner = pruners.get('batch-norm-scales')!;

  test('scores a filter by its scale, and gives the output layer the highest score', () => {
    const normed = layoutOf([
      { name: 'convolution/kernel', shape: [1, 2] },
      { name: 'norm/gamma', shape: [2] },
      { name: 'last/kernel', shape: [2, 1] },
    ]);
    const into = new Float32Array(normed.size);
    pruner.createScorer!(normed).writeScores(Float32Array.of(9, 9, -0.5, 0.25, 7, 7), into);
    expect([...into]).toEqual([0.5, 0.25, 0, 0, 0.5, 0.5]);
  });

  test('requires batch norms', () => {
    const lacking = (name: string) => pruner.unmetRequirement!(modelSpecOf(topologyOf(name).topology).layout);
    expect(lacking('resnet-20')).toBeNull();
    expect(lacking('lenet-300-100')).toMatch(/^a batch norm after \S*kernel$/);
  });
});
