import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { isFailure } from '../../../src/support/errors.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { chooseBackend } from '../../../trainer/compute/backends.ts';
import { useKernelThreads } from '../../../trainer/compute/kernel-set.ts';
import { createCompute } from '../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { initialParameters } from '../../../trainer/models/initial-parameters.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { network } from '../../../trainer/models/network.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';
import { needing } from '../../support/backends.ts';

const folder = new URL('../../../trainer/compute/kernels/', import.meta.url);

interface Assembly {
  readonly Module: { new (code: Uint8Array): object; customSections(module: object, name: string): ArrayBuffer[] };
}

it('kernels.wasm matches its source (if not, run build-portable.sh)', () => {
  const { Module } = (globalThis as unknown as { WebAssembly: Assembly }).WebAssembly;
  const [section] = Module.customSections(new Module(readFileSync(new URL('kernels.wasm', folder))), 'source');
  const source = createHash('sha256');
  const files = readdirSync(folder).filter((name) => name.endsWith('.cc'));
  for (const file of files.toSorted()) source.update(readFileSync(new URL(file, folder)));
  expect(Buffer.from(section!).toString()).toBe(source.digest('hex'));
});

it('the native kernels load if a compiler is installed, and otherwise the error explains how to build them', async () => {
  const compiler = process.env['CXX'] || 'c++';
  if (spawnSync(compiler, ['--version']).status === 0) {
    expect(await chooseBackend('native')).toBe('native');
    return;
  }
  const refusal = await chooseBackend('native').catch((error: unknown) => error);
  if (refusal === 'native') return;
  expect(isFailure(refusal, 'BACKEND_UNAVAILABLE')).toBe(true);
  expect(String(refusal)).toContain('murmur setup kernels');
});

/** Its channel counts are no multiples of a vector's width, and its layers are large enough for several threads. */
const mobile = network([28, 28, 1], (layers, input) => {
  let x = layers.Conv2D(input, { filters: 21, kernelSize: 3, padding: 'same', activation: 'mish' });
  x = layers.BatchNormalization(layers.DepthwiseConv2D(x, { kernelSize: 3, padding: 'same', depthMultiplier: 2 }));
  x = layers.GroupNormalization(layers.Dropout(x, { rate: 0.1 }), { groups: 6 });
  x = layers.Multiply([x, layers.Reshape(layers.GlobalMaxPooling2D(x), { targetShape: [1, 1, 42] })]);
  x = layers.SeparableConv2D(layers.AveragePooling2D(x), { filters: 19, kernelSize: 5, activation: 'gelu' });
  return layers.Dense(layers.GlobalAveragePooling2D(x), { units: 10 });
});

it.each(['lenet-300-100', 'lenet-5', 'resnet-8', 'gpt-char', 'mobile'])(
  'native gradients do not depend on the thread count and match the portable ones up to rounding: %s',
  needing('native'),
  async (name) => {
    const topology = name === 'mobile' ? mobile.toJSON() : topologyOf(name).topology;
    const compute = await createCompute({ topology, backend: 'native' });
    const { layout, inputShape, outputShape } = modelSpecOf(topology);
    const random = seededRandom(1);
    const parameters = initialParameters(layout, random);
    const count = name === 'gpt-char' ? 10 : 40;
    const entries = (shape: readonly number[]) => count * shape.reduce((product, side) => product * side, 1);
    const classes = outputShape.at(-1)!;
    const inputs = Float32Array.from({ length: entries(inputShape) }, () =>
      name === 'gpt-char' ? random.below(classes) : random.uniform(),
    );
    const targets = Float32Array.from({ length: entries(outputShape) / classes }, () => random.below(classes));
    const gradients: Buffer[] = [];
    for (const threads of [1, 2, 5]) {
      useKernelThreads(threads);
      const gradient = new Float32Array(layout.size);
      await compute.gradient(parameters, { count, inputs, targets }, gradient);
      expect(gradient.some((entry) => entry !== 0)).toBe(true);
      gradients.push(Buffer.from(gradient.buffer));
    }
    expect(gradients.map((gradient) => gradient.equals(gradients[0]!))).toEqual([true, true, true]);
    const portable = new Float32Array(layout.size);
    await (await createCompute({ topology, backend: 'wasm' })).gradient(
      parameters,
      { count, inputs, targets },
      portable,
    );
    const native = new Float32Array(new Uint8Array(gradients[0]!).buffer);
    const peak = portable.reduce((most, entry) => Math.max(most, Math.abs(entry)), 0);
    const apart = portable.reduce((most, entry, i) => Math.max(most, Math.abs(entry - native[i]!)), 0);
    expect(apart / peak).toBeLessThan(1e-5);
  },
);
