import { expect, test } from 'vitest';
import { BatchSketch } from '../../../../loop/sidecar/guards/batch-sketch.ts';

function sketchOf(gradient: number[]) {
  const sketch = new BatchSketch();
  sketch.endSync(gradient, false);
  return sketch;
}

test('gradients match if they differ only by rounding', () => {
  const sketch = sketchOf([1, -2, 3, 4]);
  expect(sketch.matches(sketchOf([1.00001, -2, 3, 4]).values!)).toBe(true);
  // The first gradients of a GAN's generator are this close on different batches.
  expect(sketch.matches(sketchOf([1.01, -2, 3, 4.02]).values!)).toBe(false);
  expect(sketch.matches(sketchOf([1, -2, 2.5, 4]).values!)).toBe(false);
});

test('a single nonzero entry, as sampled from a mostly frozen model, is not compared', () => {
  expect(sketchOf([0, 0, 1, 0, 0]).values).toBeNull();
});
