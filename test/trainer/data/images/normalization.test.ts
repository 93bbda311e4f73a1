import { expect, it } from 'vitest';
import { describeInput } from '../../../../trainer/data/images/normalization.ts';

it('describes the normalization for an input shape, or both options if the shape is ambiguous', () => {
  const gray = describeInput([28, 28, 1]);
  const color = describeInput([32, 32, 3]);
  expect(gray).toMatch(/: byte \/ 255$/);
  expect(color).toMatch(/\(byte \/ 255 - mean\) \/ std, with mean 0.4914, .* std 0.247, /);
  expect(describeInput([784])).toBe(gray);
  expect(describeInput([3072])).toBe(`if trained on CIFAR-10: ${color}; if trained on grayscale images: ${gray}`);
});
