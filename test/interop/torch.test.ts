/** @module-tag python */
import { spawnSync } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { seededRandom } from '../../src/support/random.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { imagePreparation } from '../../trainer/data/images/normalization.ts';
import { tokenizerOf } from '../../trainer/data/text/tokens.ts';
import { encodeContainer } from '../../trainer/formats/mur/encode-container.ts';
import type { Usage } from '../../trainer/formats/mur/usage.ts';
import { type ImageInput, pixelWriter } from '../../trainer/inference/pixel-writer.ts';
import { initialParameters } from '../../trainer/models/initial-parameters.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';
import { type Network, network } from '../../trainer/models/network.ts';
import { transformer } from '../../trainer/models/transformer.ts';
import { murmur } from '../bin/murmur.ts';

const script = fileURLToPath(new URL('./torch_networks.py', import.meta.url));
const python = process.env['MURMUR_PYTHON'] ?? 'python3';
const FIND_TORCH = "from importlib.util import find_spec; assert find_spec('torch') and find_spec('safetensors')";

const convolutions = network(
  [8, 8, 3],
  ({ Conv2D, BatchNormalization, ReLU, Add, MaxPooling2D, Flatten, Dense }, x) => {
    const normed = (from: typeof x) =>
      BatchNormalization(Conv2D(from, { filters: 4, kernelSize: 3, padding: 'same', useBias: false }), {
        epsilon: 1e-5,
      });
    const first = ReLU(normed(x));
    return Dense(Flatten(MaxPooling2D(ReLU(Add([first, normed(first)])))), { units: 3 });
  },
);
const characters = '\n abcdefghijklmnopqrstuvwxyz';
const text = 'a cat sat on';

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-torch-'));
});
afterAll(() => rm(folder, { recursive: true }));

interface Case {
  readonly network: Pick<Network, 'toJSON'>;
  readonly usage: Usage;
  /** One or more samples in their raw form. */
  readonly raw: Uint8Array;
  /** The same samples as model inputs. */
  readonly inputs: () => Float32Array;
}

const preparation = imagePreparation([8, 8, 3], ['cat', 'dog', 'sparrow']);
const pixels = Uint8Array.from({ length: 4 * 192 }, (_, at) => (at * 89) % 256);
const tokens = { kind: 'characters', characters } as const;
const cases: Record<'images' | 'text', Case> = {
  images: {
    network: convolutions,
    usage: { task: 'classification', preparation },
    raw: pixels,
    inputs() {
      const inputs = new Float32Array(pixels.length);
      const write = pixelWriter(preparation.input as ImageInput, 255);
      for (let at = 0; at < pixels.length; at += 192) write(pixels, at, inputs, at);
      return inputs;
    },
  },
  text: {
    network: transformer({ vocabulary: characters.length, context: text.length, width: 16, heads: 2, blocks: 2 }),
    usage: { task: 'next-token', preparation: { input: { kind: 'text', tokens }, outputs: null } },
    raw: Buffer.from(text),
    inputs: () => Float32Array.from(tokenizerOf(tokens).encode(text)),
  },
};

/** Exports a model with random weights next to its raw samples, and returns it. */
async function exportCase(kind: string, { network, usage, raw }: Case) {
  const { topology, layout } = modelSpecOf(network.toJSON());
  const random = seededRandom(kind);
  // Perturb all parameters, so that biases, gains and statistics are not at their initial values.
  const parameters = initialParameters(layout, random).map((entry) => entry + 0.2 * random.uniform());
  const tensors = layout.tensors.map(({ offset, size }) => parameters.slice(offset, offset + size));
  const container = { model: { name: kind, topology }, fingerprint: '0123456789abcdef', tensors, usage };
  await writeFile(join(folder, `${kind}.mur`), encodeContainer(container));
  await writeFile(join(folder, kind), raw);
  const ended = await murmur(['export', `${kind}.mur`, '--to', 'safetensors', '--out', `${kind}.safetensors`], folder);
  expect(ended).toMatchObject({ status: 0, stderr: '' });
  return { topology, parameters };
}

test('PyTorch reproduces our outputs from the exported files of an image and a text model', async ({ skip }) => {
  const hasTorch = spawnSync(python, ['-c', FIND_TORCH]).status === 0;
  skip(!hasTorch, `${python} has no torch and safetensors: name one that does with MURMUR_PYTHON`);
  const models = await Promise.all(
    Object.entries(cases).map(async ([kind, given]) => ({ kind, ...given, ...(await exportCase(kind, given)) })),
  );
  const told = spawnSync(python, [script, ...Object.keys(cases)], { cwd: folder, encoding: 'utf8' });
  expect([told.status, told.stderr]).toEqual([0, '']);
  for (const { kind, usage, inputs, topology, parameters } of models) {
    const { outputs, likeliest } = JSON.parse(told.stdout)[kind] as { outputs: number[]; likeliest: string };
    const compute = await createCompute({ topology, backend: 'wasm' });
    const samples = { count: kind === 'text' ? 1 : 4, inputs: inputs() };
    const expected = await compute.outputs(parameters, samples);
    expect(outputs).toHaveLength(expected.length);
    const largest = Math.max(...expected.map(Math.abs));
    expect(largest).toBeGreaterThan(0.1);
    const apart = expected.map((output, at) => Math.abs(output - outputs[at]!) / largest);
    expect(Math.max(...apart), kind).toBeLessThan(1e-5);
    const names = usage.preparation.outputs ?? characters;
    const first = expected.subarray(0, names.length);
    expect(likeliest).toBe(names[first.indexOf(Math.max(...first))]);
  }
});
