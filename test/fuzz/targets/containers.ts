import assert from 'node:assert/strict';
import { crc32 } from 'node:zlib';
import { imagePreparation } from '../../../trainer/data/images/normalization.ts';
import { parametersOf } from '../../../trainer/formats/mur/container.ts';
import { encodeContainer } from '../../../trainer/formats/mur/encode-container.ts';
import { readContainer } from '../../../trainer/formats/mur/read-container.ts';
import type { Usage } from '../../../trainer/formats/mur/usage.ts';
import { MAX_PARAMETERS, modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { inPieces } from '../../support/containers.ts';
import type { FuzzTarget } from '../fuzz.ts';
import { mutatedBytes, pick } from '../mutations.ts';

const { topology } = modelSpecOf({
  class_name: 'Sequential',
  config: {
    layers: [
      { class_name: 'Conv2D', config: { batch_input_shape: [null, 6, 5, 1], filters: 3, kernel_size: 2 } },
      { class_name: 'MaxPooling2D', config: {} },
      { class_name: 'Flatten', config: {} },
      { class_name: 'Dense', config: { units: 4, activation: 'relu' } },
    ],
  },
});
const { layout } = modelSpecOf(topology);
const usage: Usage = { task: 'classification', preparation: imagePreparation([6, 5], ['a', 'b', 'c', 'd']) };
/** Sparse ones and dense ones, which different coders write. */
const samples = [1, 2, 5, 17].map((every, index) => {
  const tensors = layout.tensors.map(({ size, role }) => {
    if (role === 'bias') return new Float32Array(size).fill(0.5);
    const codes = Uint8Array.from({ length: size }, (_, i) => (i % every === 0 ? 1 + ((i * i) % 2) : 0));
    return { codes, codebook: Float32Array.of(-0.25, 0.75) };
  });
  const container = { model: { name: 'fuzzed', topology }, fingerprint: '0123456789abcdef', tensors };
  return encodeContainer(index % 2 === 0 ? container : { ...container, usage });
});

/** A replica's file, its checksum right half of the time: what lies before it is to be reached. */
export const containers: FuzzTarget = {
  name: 'container',
  perMille: 15,
  codes: ['FILE_INVALID'],
  async attempt(random) {
    const sample = pick(random, samples);
    const bytes = random.below(20) === 0 ? sample.slice() : mutatedBytes(random, sample, samples);
    if (bytes.length > 4 && random.below(2) === 0) {
      new DataView(bytes.buffer).setUint32(bytes.length - 4, crc32(bytes.subarray(0, -4)));
    }
    const container = await readContainer('a.mur', inPieces(bytes, 1 + random.below(100)));
    const parameters = parametersOf(container);
    assert.ok(parameters.length <= MAX_PARAMETERS && parameters.every(Number.isFinite));
  },
};
