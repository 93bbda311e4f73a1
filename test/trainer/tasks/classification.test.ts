import { describe, expect, it } from 'vitest';
import { taskOf } from '../../../trainer/tasks/tasks.ts';

const plain = taskOf();

describe('the loss of a classifier', () => {
  it('is ln(classes) for uniform logits', () => {
    expect(plain.loss(new Float32Array(20), Float32Array.of(3, 9))).toBeCloseTo(Math.log(10), 12);
  });

  it('stays finite for logits of any size', () => {
    const gradient = new Float32Array(4);
    const loss = plain.loss(Float32Array.of(1e30, 0, -1e4, 1e4), Float32Array.of(0, 1), gradient);
    expect(loss).toBe(0);
    expect([...gradient]).toEqual([0, 0, 0, 0]);
  });

  it('gives the mean gradient, (softmax - one-hot) / count', () => {
    const gradient = new Float32Array(4);
    plain.loss(Float32Array.of(0, Math.log(3), 0, 0), Float32Array.of(0, 1), gradient);
    [-0.375, 0.375, 0.25, -0.25].forEach((entry, i) => expect(gradient[i]).toBeCloseTo(entry, 6));
  });

  it('applies label smoothing and class weights', () => {
    const logits = Float32Array.of(0, Math.log(3), 0, 0);
    const { log } = Math;
    const smoothed = taskOf({ labelSmoothing: 0.2 });
    // The probabilities are 1/4 and 3/4 in the first row, and 1/2 each in the second.
    const losses = [0.9 * log(4) + 0.1 * log(4 / 3), log(2)] as const;
    expect(smoothed.loss(logits, Float32Array.of(0, 1))).toBeCloseTo((losses[0] + losses[1]) / 2, 6);
    const weighed = taskOf({ classWeights: [3, 0.5] });
    expect(weighed.loss(logits, Float32Array.of(0, 1))).toBeCloseTo((3 * log(4) + 0.5 * log(2)) / 2, 6);
  });

  it('is scored without smoothing and weights, so that runs can be compared', () => {
    const logits = Float32Array.of(0, 2, 1, 0);
    const targets = Float32Array.of(0, 1);
    const helped = taskOf({ labelSmoothing: 0.2, classWeights: [3, 0.5] });
    expect(helped.scores(logits, targets)).toEqual(plain.scores(logits, targets));
  });
});

describe('the accuracy of a classifier', () => {
  it('takes the first of equal logits', () => {
    const logits = Float32Array.of(1, 1, 0, 2, 5, 4);
    expect(plain.scores(logits, Float32Array.of(0, 1))).toMatchObject({ accuracy: 2, error: 0 });
    expect(plain.scores(logits, Float32Array.of(1, 2))).toMatchObject({ accuracy: 0, error: 2 });
  });
});
