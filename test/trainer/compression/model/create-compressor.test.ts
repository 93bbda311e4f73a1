import { expect, test } from 'vitest';
import { createCompressor } from '../../../../trainer/compression/model/create-compressor.ts';
import { layoutOf } from '../../../support/layouts.ts';

const layout = layoutOf([
  { name: 'kernel', shape: [2, 2] },
  { name: 'bias', shape: [2] },
]);

test('without a budget every parameter stays as it is', () => {
  const parameters = Float32Array.of(1, -2, 0, 3, 4, 5);
  const compressor = createCompressor(layout, null);
  const into = new Float32Array(6);
  compressor.compress(parameters, into);
  expect(into).toEqual(parameters);
  expect(compressor.trainableMask()).toBeNull();
  expect(compressor.isDue(1)).toBe(false);
  expect(compressor.tensors(parameters)).toEqual([Float32Array.of(1, -2, 0, 3), Float32Array.of(4, 5)]);
});
