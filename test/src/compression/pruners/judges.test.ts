import { describe, expect, test } from 'vitest';
import { pruners } from '../../../../src/compression/pruners/pruners.ts';
import { modelSpecOf } from '../../../../src/models/model-spec.ts';
import { topologyOf } from '../../../../src/models/zoo.ts';
import { layoutOf } from '../../../support/layouts.ts';

const layout = layoutOf([
  { name: 'first/kernel', shape: [2, 2] },
  { name: 'last/kernel', shape: [2, 3] },
]);

type Gradient = readonly [weights: readonly number[], gradient: readonly number[]];

/** What each parameter is worth to a pruner that has been told these gradients. */
function worths(name: string, parameters: readonly number[], gradients: readonly Gradient[] = []): number[] {
  const judge = pruners.get(name)!.createJudge!(layout);
  for (const [weights, gradient] of gradients) judge.learn(Float32Array.from(weights), Float32Array.from(gradient));
  const into = new Float32Array(layout.size);
  judge.writeWorths(Float32Array.from(parameters), into);
  return [...into];
}

const parameters = [1, -2, 3, -4, 1, 1, 1, 2, 2, 2];

describe('what a weight is worth', () => {
  test('to optimal brain damage is its magnitude times the root of its mean square gradient', () => {
    expect(worths('optimal-brain-damage', parameters)).toEqual(parameters.map(Math.abs));
    const gradients = [3, 4].map((value): Gradient => [parameters, parameters.map((_, i) => (i === 1 ? value : 0))]);
    const [first, second] = worths('optimal-brain-damage', parameters, gradients);
    expect(first).toBe(0);
    expect(second).toBeCloseTo(2 * Math.sqrt((3 ** 2 + 4 ** 2) / 2), 5);
  });

  test('is its magnitude to either as long as there is no gradient, as after a restart', () => {
    for (const name of ['optimal-brain-damage', 'movement']) {
      expect(worths(name, parameters).map(Math.abs)).toEqual(parameters.map(Math.abs));
    }
  });

  test('in movement pruning grows where steps lead away from zero, on either side', () => {
    // A step goes against the gradient: the first two grow, the third shrinks, the fourth stays.
    const moved = worths('movement', parameters, [[parameters, [-1, 1, 1, 0, 0, 0, 0, 0, 0, 0]]]);
    expect(moved[1]!).toBeGreaterThan(moved[0]!);
    expect(moved[0]!).toBeGreaterThan(moved[3]!);
    expect(moved[3]!).toBeGreaterThan(moved[2]!);
    expect(moved.slice(4)).toEqual([1, 1, 1, 1, 1, 1]);
  });

  test('is what its filter is: the mean magnitude of a column, of a row in the last kernel', () => {
    expect(worths('filters', parameters)).toEqual([2, 3, 2, 3, 1, 1, 1, 2, 2, 2]);
  });
});

describe('learned thresholds', () => {
  /** Of both kernels, after many gradients that would have the first one's weights be smaller, or larger. */
  const learned = (direction: number) => {
    const weights = Float32Array.of(1, 1, 1, 1, 1, 1, 1, 1, 1, 1);
    const judge = pruners.get('learned-thresholds')!.createJudge!(layout);
    const gradient = Float32Array.of(direction, direction, direction, direction, 0, 0, 0, 0, 0, 0);
    for (let i = 0; i < 320; i++) judge.learn(weights, gradient);
    const into = new Float32Array(layout.size);
    judge.writeWorths(weights, into);
    return [into[0]!, into[4]!];
  };

  test('rise where weights that they take would rather be gone, and fall where they are missed', () => {
    const [gone, other] = learned(1);
    const [missed] = learned(-1);
    expect(gone!).toBeLessThan(0.9 * other!);
    expect(missed!).toBeGreaterThan(1.1 * other!);
  });
});

test('variational dropout gives noise to the weights that bear it, and they are worth less', () => {
  const judge = pruners.get('variational-dropout')!.createJudge!(layout);
  const own = new Float32Array(layout.size).fill(0.1);
  for (let i = 0; i < 8000; i++) {
    const weights = own.slice();
    judge.disturb!(weights);
    // The loss is that of the second kernel alone, and rises steeply with the distance from its weights.
    judge.learn(
      weights,
      weights.map((weight, k) => (k < 4 ? 0 : 1000 * (weight - own[k]!))),
    );
  }
  const into = new Float32Array(layout.size);
  judge.writeWorths(own, into);
  expect(Math.max(...into.slice(0, 4))).toBeLessThan(0.5 * Math.min(...into.slice(4)));
});

describe('pruning by the scales of batch norms', () => {
  const pruner = pruners.get('batch-norm-scales')!;

  test('takes a filter to be worth its scale, and the last kernel as much as the best', () => {
    const normed = layoutOf([
      { name: 'convolution/kernel', shape: [1, 2] },
      { name: 'norm/gamma', shape: [2] },
      { name: 'last/kernel', shape: [2, 1] },
    ]);
    const into = new Float32Array(normed.size);
    pruner.createJudge!(normed).writeWorths(Float32Array.of(9, 9, -0.5, 0.25, 7, 7), into);
    expect([...into]).toEqual([0.5, 0.25, 0, 0, 0.5, 0.5]);
  });

  test('needs such norms', () => {
    const lacking = (name: string) => pruner.lacking!(modelSpecOf(topologyOf(name).topology).layout);
    expect(lacking('resnet-20')).toBeNull();
    expect(lacking('lenet-300-100')).toMatch(/^a batch norm behind \S*kernel$/);
  });
});
