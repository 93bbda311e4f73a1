import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { tf } from '../../../api/index.ts';
import { encodeSafetensors } from '../../../src/formats/safetensors/write-safetensors.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { layersModelJson, WEIGHTS_FILE } from '../../../trainer/formats/interchange/write-layers-model.ts';
import { type Container, parametersOf } from '../../../trainer/formats/mur/container.ts';
import { encodeContainer } from '../../../trainer/formats/mur/encode-container.ts';
import { readContainer } from '../../../trainer/formats/mur/read-container.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { resolveScenario, type ScenarioDefinition } from '../../../trainer/resolver/define-scenario.ts';
import { startFileOf } from '../../../trainer/resolver/start.ts';
import { inPieces, randomContainer } from '../../support/containers.ts';
import { failureOf } from '../../support/failures.ts';

const container = randomContainer(seededRandom('start'), 'pooled-mlp-64');
const parameters = parametersOf(container);
const { topology } = container.model;

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-start-'));
  await writeFile(join(folder, 'small.mur'), encodeContainer(container));
  await writeFile(join(folder, 'model.json'), layersModelJson(topology, {}));
  await writeFile(join(folder, WEIGHTS_FILE), parameters);
  await writeFile(join(folder, 'small.safetensors'), encodeSafetensors(modelSpecOf(topology).layout, parameters, {}));
});
afterAll(() => rm(folder, { recursive: true }));

/** What was told of the last start. */
let remarks: string[];
async function startOf(start: string | null, model: ScenarioDefinition['model'] = 'pooled-mlp-64') {
  remarks = [];
  const least = { name: 'least', target: { value: 0.9 }, limits: { samples: 100_000 } };
  const bytes = await startFileOf(resolveScenario({ ...least, model, start }), folder, (line) => remarks.push(line));
  return bytes && (await readContainer('start.mur', inPieces(bytes)));
}

describe('what the peers of a scenario begin with', () => {
  test('is no file, where it says nothing', async () => {
    expect(await startOf(null)).toBeNull();
  });

  test('is a replica that a peer has shipped, as it is', async () => {
    const { bytes: _, storage: __, ...rest } = (await startOf('small.mur'))!;
    expect(rest satisfies Container).toEqual(container);
  });

  test('is a model of TensorFlow.js by its file, in float32', async () => {
    const start = (await startOf('model.json'))!;
    expect(parametersOf(start)).toEqual(parameters);
    expect(start.model.topology).toEqual(topology);
    expect(start.tensors.every((tensor) => tensor instanceof Float32Array)).toBe(true);
  });

  test('is the model.json in a folder', async () => {
    expect(parametersOf((await startOf('.'))!)).toEqual(parameters);
    expect(remarks).toEqual([]);
  });

  test('is weights in safetensors, and told is what these do not say', async () => {
    expect(parametersOf((await startOf('small.safetensors'))!)).toEqual(parameters);
    expect(remarks).toEqual([expect.stringMatching(/^start: small.safetensors .*activation functions/)]);
  });

  test("is what the script's own model has learned", async () => {
    const model = tf.sequential({ layers: [tf.layers.dense({ units: 2, inputShape: [3] })] });
    const weights = model.getWeights().flatMap((weight) => [...weight.dataSync()]);
    for (const source of [model, () => model]) {
      expect([...parametersOf((await startOf('weights', source))!)]).toEqual(weights);
    }
  });

  test('is refused where there is none', async () => {
    const { failure } = await failureOf(startOf('weights'), 'CONFIG_INVALID');
    expect(failure).toMatchObject({ field: 'start' });
    for (const absent of ['absent.mur', 'absent.json']) {
      const { failure } = await failureOf(startOf(absent), 'CONFIG_INVALID');
      expect(failure).toMatchObject({ field: 'start' });
    }
  });

  test.each(['small.mur', 'model.json'])('is refused where %s is of a model with another activation', async (start) => {
    const model = tf.sequential({
      layers: [
        tf.layers.averagePooling2d({ poolSize: 4, inputShape: [28, 28, 1] }),
        tf.layers.flatten(),
        tf.layers.dense({ units: 64, activation: 'sigmoid' }),
        tf.layers.dense({ units: 10 }),
      ],
    });
    const { failure } = await failureOf(startOf(start, model), 'CONFIG_INVALID');
    expect(failure).toMatchObject({
      field: 'start',
      problem: expect.stringMatching(/dense_1 has activation relu .* sigmoid/),
    });
  });

  test.each([
    [
      'model.h5',
      '',
      /tensorflowjs_converter --input_format=keras --output_format=tfjs_layers_model model.h5 model-tfjs/,
    ],
    ['renamed', '\x89HDF\r\n\x1a\n', /--input_format=keras .* start from renamed-tfjs\/model.json/],
    ['my model.keras', '', /--input_format=keras_keras .* 'my model.keras'/],
    ['archive', `PK\x03\x04${' '.repeat(26)}metadata.json`, /--input_format=keras_keras/],
    ['net.mur', `PK\x03\x04${' '.repeat(26)}net/data.pkl`, /PyTorch.*safetensors.*dense_1\/kernel \[49, 64\]/],
    ['net.onnx', '', /ONNX.*safetensors/],
    ['weights.bin', '', /model.json/],
  ])('is refused with the way to convert it: %s', async (name, content, way) => {
    const path = join(folder, 'foreign', name);
    await mkdir(join(folder, 'foreign'), { recursive: true });
    await writeFile(path, content, 'latin1');
    const { message } = await failureOf(startOf(join('foreign', name)), 'CONFIG_INVALID');
    expect(message.replaceAll('foreign/', '')).toMatch(way);
    expect(message).not.toContain('\n');
  });
});
