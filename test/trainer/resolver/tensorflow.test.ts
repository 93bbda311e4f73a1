import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { tf } from '../../../api/index.ts';

test('tensors have every method that TensorFlow.js declares', () => {
  const core = fileURLToPath(new URL('.', import.meta.resolve('@tensorflow/tfjs-core')));
  const folder = join(core, 'public/chained_ops');
  const declared = readdirSync(folder)
    .filter((file) => file.endsWith('.d.ts'))
    .flatMap((file) =>
      [...readFileSync(join(folder, file), 'utf8').matchAll(/^ {8}(\w+)</gm)].map(([, name]) => name!),
    );
  expect(declared.length).toBeGreaterThan(100);
  expect(declared.filter((name) => !(name in tf.Tensor.prototype))).toEqual([]);
});

test('methods compute what the operations do', () => {
  const tensor = tf.tensor2d([1, 2, 3, 4], [2, 2]);
  expect(tensor.add(1).mul(tensor).sum(0).arraySync()).toEqual([14, 26]);
  expect(tensor.transpose().flatten().arraySync()).toEqual([1, 3, 2, 4]);
  expect(tensor.concat(tensor, 1).shape).toEqual([2, 4]);
  expect(tensor.as3D(1, 2, 2).asType('int32').shape).toEqual([1, 2, 2]);
  expect(tensor.where(tensor.greater(2), tf.zerosLike(tensor)).arraySync()).toEqual([
    [0, 0],
    [3, 4],
  ]);
});

test.each([
  [[784, 300], 300],
  [[8, 32], 8],
  [[3, 3, 4, 16], 16],
])('the initializer orthogonal makes a kernel of %j with vectors at right angles', (shape, count) => {
  const kernel = tf.initializers.orthogonal({ gain: 2, seed: 1 }).apply(shape);
  expect(kernel.shape).toEqual(shape);
  const matrix = kernel.reshape([-1, shape.at(-1)!]);
  const products =
    matrix.shape[0]! < matrix.shape[1]! ? matrix.matMul(matrix, false, true) : matrix.matMul(matrix, true);
  const off = products.sub(tf.eye(count).mul(4)).abs().max().arraySync() as number;
  expect(off).toBeLessThan(1e-4);
});
