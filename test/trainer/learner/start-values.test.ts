import { createHash } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { seededRandom } from '../../../src/support/random.ts';
import { foldNorms } from '../../../trainer/compression/model/fold-norms.ts';
import { createCompute } from '../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { type Container, parametersOf } from '../../../trainer/formats/mur/container.ts';
import { encodeContainer } from '../../../trainer/formats/mur/encode-container.ts';
import { readStart, startValues } from '../../../trainer/learner/start-values.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { network } from '../../../trainer/models/network.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';
import { randomContainer } from '../../support/containers.ts';
import { failureOf } from '../../support/failures.ts';
import { testManifest } from '../../support/manifest.ts';

const container = randomContainer(seededRandom('start'), 'pooled-mlp-64');
const { layout } = modelSpecOf(container.model.topology);

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-start-'));
});
afterAll(() => rm(folder, { recursive: true }));

/** Returns the manifest of a run that starts from the file `start`. */
async function manifestWith(start: Container, more: Partial<Manifest> = {}): Promise<Manifest> {
  const bytes = encodeContainer(start);
  const path = join(folder, 'start.mur');
  await writeFile(path, bytes);
  const sha256 = createHash('sha256').update(bytes).digest('hex');
  const { name, topology } = topologyOf('pooled-mlp-64');
  return { ...testManifest(), model: { name, topology: { ...topology } }, start: { path, sha256 }, ...more };
}

describe('a run starts', () => {
  test('from random weights derived from its seed if there is no start file', async () => {
    const manifest = testManifest();
    const own = modelSpecOf(manifest.model.topology).layout;
    expect(await readStart(manifest)).toBeNull();
    const values = startValues(manifest, own, null);
    const larger = { ...manifest, peers: 7 };
    expect(startValues(larger, own, null)).toEqual(values);
    expect(startValues({ ...manifest, seed: 6 }, own, null)).not.toEqual(values);
  });

  test('from the weights in its start file, in fixed point', async () => {
    const manifest = await manifestWith(container);
    const given = await readStart(manifest);
    expect(given).toEqual(parametersOf(container));
    const values = startValues(manifest, layout, given);
    given!.forEach((value, at) => {
      if (Math.abs(values[at]! / 2 ** 24 - value) > 2 ** -25) expect.fail(`entry ${at}`);
    });
  });

  test('with identical new adapters on all peers if the start file has none', async () => {
    const { topology } = container.model;
    const dense = topology.config.layers.filter(({ class_name }) => class_name === 'Dense');
    const layers = topology.config.layers.map((layer) =>
      dense.includes(layer) ? { ...layer, config: { ...layer.config, lora_rank: 3 } } : layer,
    );
    const adapted = modelSpecOf({ ...topology, config: { ...topology.config, layers } });
    const manifest = await manifestWith(container, { model: { name: 'adapted', topology: adapted.topology } });
    const given = (await readStart(manifest))!;
    expect(await readStart(manifest)).toEqual(given);
    const samples = { count: 2, inputs: Float32Array.from({ length: 2 * 784 }, (_, i) => (i % 7) / 7) };
    const outputs = async (model: unknown, parameters: Float32Array) =>
      (await createCompute({ topology: model, backend: 'wasm' })).outputs(parameters, samples);
    const before = await outputs(topology, parametersOf(container));
    const after = await outputs(adapted.topology, given);
    expect(Math.max(...after.map((value, i) => Math.abs(value - before[i]!)))).toBeLessThan(1e-5);
  });

  test('only from the weights that its manifest specifies', async () => {
    const manifest = await manifestWith(container);
    expect(() => startValues(manifest, layout, null)).toThrow();
    expect(() => startValues({ ...manifest, start: null }, layout, new Float32Array(layout.size))).toThrow();
  });
});

describe('a start file is rejected', () => {
  test('if it is missing, corrupted or from another run', async () => {
    const manifest = await manifestWith(container);
    const path = join(folder, 'elsewhere.mur');
    const missing = await failureOf(readStart({ ...manifest, start: { ...manifest.start!, path } }), 'FILE_INVALID');
    expect(missing.message).toMatch(/elsewhere.mur: start: cannot be read \(ENOENT\); copy the start file/);
    await writeFile(path, 'broken');
    const broken = await failureOf(readStart({ ...manifest, start: { ...manifest.start!, path } }), 'FILE_INVALID');
    expect(broken.message).toMatch(/elsewhere.mur: start: this is not a .mur file; copy the start file/);
    const start = { ...manifest.start!, sha256: 'ab'.repeat(32) };
    const other = await failureOf(readStart({ ...manifest, start }), 'FILE_INVALID');
    expect(other.message).toMatch(/start.mur: start: does not match the checksum in the manifest; copy the start file/);
  });

  test('if its batch norm layers are folded but the run would train them', async () => {
    const { topology } = topologyOf(
      network([784], ({ Dense, BatchNormalization }, x) =>
        Dense(BatchNormalization(Dense(x, { units: 4 })), { units: 2 }),
      ),
    );
    const { layout } = modelSpecOf(topology);
    const tensors = layout.tensors.map(({ size }) => new Float32Array(size).fill(1));
    const folded = foldNorms({ topology, tensors });
    const start = { ...container, model: { name: 'folded', topology: folded.topology }, tensors: folded.tensors };
    const run = { model: { name: 'normed', topology } };
    const { failure } = await failureOf(readStart(await manifestWith(start, run)), 'CONFIG_INVALID');
    expect(failure).toMatchObject({
      field: 'start',
      problem: expect.stringMatching(/in the start file but BatchNormalization in the run's model/),
    });
    const same = await readStart(await manifestWith(start, { model: start.model }));
    expect(same).toEqual(parametersOf(start));
  });

  test('if it holds another model or its weights are out of range', async () => {
    const { model } = testManifest();
    const unfit = await failureOf(readStart(await manifestWith(container, { model })), 'CONFIG_INVALID');
    expect(unfit.failure).toMatchObject({
      field: 'start',
      problem: expect.stringMatching(/AveragePooling2D in the start file but Dense in the run's model/),
    });
    const tensors = container.tensors.with(1, new Float32Array(64).fill(-65));
    const large = await failureOf(readStart(await manifestWith({ ...container, tensors })), 'CONFIG_INVALID');
    expect(large.failure).toMatchObject({ problem: expect.stringMatching(/-65.*latticeBits allows at most 64/) });
  });
});
