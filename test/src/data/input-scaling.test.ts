import { expect, it } from 'vitest';
import { describeInput } from '../../../src/data/input-scaling.ts';

it('tells the scaling of the data set that has samples of the shape, or of both that may', () => {
  const grey = describeInput([28, 28, 1]);
  const color = describeInput([32, 32, 3]);
  expect(grey).toMatch(/: byte \/ 255$/);
  expect(color).toMatch(/\(byte \/ 255 - mean\) \/ std, with mean 0.4914, .* std 0.247, /);
  expect(describeInput([784])).toBe(grey);
  expect(describeInput([3072])).toBe(`if trained on CIFAR-10: ${color}; if trained on grayscale images: ${grey}`);
});
