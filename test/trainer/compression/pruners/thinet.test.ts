import { describe, expect, test } from 'vitest';
import { pruners } from '../../../../trainer/compression/pruners/pruners.ts';
import { contributionsOf, removalOrder } from '../../../../trainer/compression/pruners/thinet.ts';
import { modelSpecOf } from '../../../../trainer/models/model-spec.ts';
import { topologyOf } from '../../../../trainer/models/zoo.ts';
import { layoutOf } from '../../../support/layouts.ts';

const floats = (...values: number[]) => Float32Array.from(values);

describe('ThiNet', () => {
  test('first removes filters whose contributions are small or cancel those already removed', () => {
    const parts = [floats(3, 1, -1, 2), floats(3, 1, -1, -2)].map((row) => Float64Array.from(row));
    // Removing the second changes each output by 1, and removing the third undoes that. The fourth changes them by 2
    // and the first by 3.
    expect([...removalOrder(parts)]).toEqual([1, 0.25, 0.5, 0.75]);
  });

  test('computes contributions to dense layers, including after flattening', () => {
    // Two pixels of two filters, and one unit.
    const given = { count: 1, shape: [4], values: floats(1, 2, 3, 4) };
    const parts = contributionsOf(given, { shape: [4, 1], weights: floats(10, 20, 30, 40) }, 2);
    expect([...parts[0]!]).toEqual([1 * 10 + 3 * 30, 2 * 20 + 4 * 40]);
  });

  test('computes contributions to convolutions, using windows inside the image', () => {
    // A 2x2 image with two channels, and a 2x1 window.
    const given = { count: 1, shape: [2, 2, 2], values: floats(1, 2, 3, 4, 5, 6, 7, 8) };
    const parts = contributionsOf(given, { shape: [2, 1, 2, 1], weights: floats(1, 1, 1, 1) }, 2);
    const found = new Set(parts.map((row) => [...row].join()));
    expect(found).toEqual(new Set(['6,8', '10,12']));
  });

  test('gives a filter and the rows it feeds the same score, and scores all equally before observing', async () => {
    const layout = layoutOf([
      { name: 'dense_1/kernel', shape: [1, 2] },
      { name: 'dense_2/kernel', shape: [2, 2] },
    ]);
    const judge = pruners.get('thinet')!.createScorer!(layout);
    const into = new Float32Array(layout.size);
    const parameters = floats(5, 5, 1, 1, 2, 2);
    judge.writeScores(parameters, into);
    expect([...into]).toEqual([1, 1, 1, 1, 1, 1]);
    await judge.observe!(parameters, async () => ({ count: 1, shape: [2], values: floats(1, 1) }));
    judge.writeScores(parameters, into);
    expect([...into]).toEqual([0.5, 1, 0.5, 0.5, 1, 1]);
  });

  test('requires each layer to consume the output of the previous one', () => {
    const lacking = (name: string) =>
      pruners.get('thinet')!.unmetRequirement!(modelSpecOf(topologyOf(name).topology).layout);
    expect([lacking('lenet-5'), lacking('cifar10-cnn')]).toEqual([null, null]);
    expect(lacking('resnet-20')).toMatch(
      /^a dense or convolution layer that consumes the output of conv2d_\d+\/kernel$/,
    );
    expect(lacking('gpt-char')).toMatch(/^a dense or convolution layer/);
  });
});
