import { findBackend } from '@tensorflow/tfjs-core';
import { expect, test } from 'vitest';
import { type Build, withBuild } from '../../../src/kernels/workspace.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { chooseBackend, onBackend } from '../../../trainer/compute/backends.ts';
import { kernels } from '../../../trainer/compute/kernel-set.ts';
import { WASM, type WasmBackend } from '../../../trainer/compute/wasm/wasm-backend.ts';

test('a matrix product of the wasm backend has the same bits with every build of the kernels', async () => {
  await chooseBackend('wasm');
  const { wasm } = findBackend(WASM) as unknown as WasmBackend;
  const random = seededRandom('multiply');
  const [a, b, c, bias, scratch] = [0, 1, 2, 3, 4].map(() => wasm._malloc(2 ** 21)) as [
    number,
    number,
    number,
    number,
    number,
  ];
  const at = (address: number, length: number) => new Float32Array(wasm.asm.memory.buffer, address, length);
  for (const address of [a, b, bias])
    at(address, 2 ** 16).set(Float32Array.from({ length: 2 ** 16 }, () => random.normal()));
  for (let trial = 0; trial < 60; trial++) {
    const [rows, columns, inner] = [1 + random.below(70), 1 + random.below(70), 1 + random.below(800)];
    const [left, right] = [random.below(2) ? [inner, 1] : [1, rows], random.below(2) ? [columns, 1] : [1, inner]];
    const given = [a, ...left, b, ...right, c, rows, columns, inner, bias * random.below(2), random.below(2), scratch];
    const productWith = (build: Build) =>
      withBuild(build, async () => {
        at(c, rows * columns + 64).fill(7);
        await onBackend('wasm', () => kernels().multiply(...given));
        return at(c, rows * columns + 64).slice();
      });
    const expected = await productWith('wasm');
    for (const build of ['avx2', 'avx512'] as const) expect(await productWith(build)).toEqual(expected);
  }
});
