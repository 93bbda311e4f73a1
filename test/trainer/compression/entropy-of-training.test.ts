/** @module-tag slow */
import { existsSync } from 'node:fs';
import { beforeAll, describe, expect, it, vi } from 'vitest';
import { datasetPath } from '../../../benchmarks/local-datasets.ts';
import { adaptiveSignsCodec } from '../../../src/codecs/adaptive-signs.ts';
import { signMagnitudeCodec } from '../../../src/codecs/sign-magnitude.ts';
import { TopKSelector } from '../../../src/codecs/top-k.ts';
import type { UpdateCodec } from '../../../src/codecs/update-codec.ts';
import type { CodedTensor } from '../../../src/compression/coded-tensor.ts';
import { contextCoder } from '../../../src/compression/tensor-coders/context.ts';
import { huffmanCoder } from '../../../src/compression/tensor-coders/huffman.ts';
import { riceCoder } from '../../../src/compression/tensor-coders/rice.ts';
import { PROBABILITY_SCALE, RangeEncoder } from '../../../src/entropy-coding/range-coder.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { CompressedModel } from '../../../trainer/compression/model/compressed-model.ts';
import { createCompute } from '../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { Minibatches } from '../../../trainer/data/sampling/minibatches.ts';
import { initialParameters } from '../../../trainer/models/initial-parameters.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';
import { entropyBytes } from '../../support/coded-tensors.ts';
import { openData } from '../../support/open-data.ts';

const mnist = datasetPath('mnist');
const STEPS = 400;
const PRUNED_AT = 300;
const BATCH = 64;
/** The number of final steps that are summed into one update. */
const UPDATE_STEPS = 4;
const BUDGET = { density: 0.05, levels: 8 };
/** Allowance for code tables and counts, which matter for a small tensor. */
const TABLE_BYTES = 40;

/** Trains LeNet-300-100 briefly on MNIST, and returns its quantized weights and its most recent update. */
async function trained() {
  const { topology } = topologyOf('lenet-300-100');
  const compute = await createCompute({ topology, backend: 'wasm' });
  const { layout } = compute;
  const random = seededRandom('entropy of training');
  const dataset = await openData('mnist', mnist);
  const indices = Uint32Array.from({ length: dataset.train.count }, (_, index) => index);
  const batches = new Minibatches(dataset, indices, BATCH, random.fork('batches'));
  const replica = new CompressedModel(layout, BUDGET);
  const latent = initialParameters(layout, random);
  const weights = latent.slice();
  const gradient = latent.slice();
  const residual = new Float32Array(latent.length);
  for (let step = 0; step < STEPS; step++) {
    if (step === PRUNED_AT) replica.refresh(latent, 1);
    replica.compress(latent, weights);
    await compute.gradient(weights, batches.next(), gradient);
    for (const kept of replica.kept() ?? [latent.keys()]) for (const i of kept) latent[i]! -= 0.1 * gradient[i]!;
    if (step >= STEPS - UPDATE_STEPS) for (const i of latent.keys()) residual[i]! -= 0.1 * gradient[i]!;
  }
  compute.dispose();
  const kernels = replica.tensors(latent).flatMap((tensor, index) => {
    const { role, shape } = layout.tensors[index]!;
    const { codes, codebook } = tensor as CodedTensor;
    return role === 'kernel' ? { codes, context: { shape, levels: codebook.length } } : [];
  });
  return { layout, kernels, residual };
}

/** Returns the information content, in bytes, of everything that `write` passes to a range coder. */
function foretold(write: () => void): number {
  let bits = 0;
  const code = vi.spyOn(RangeEncoder.prototype, 'code').mockImplementation((bit, probability) => {
    bits -= Math.log2((bit === 1 ? probability : PROBABILITY_SCALE - probability) / PROBABILITY_SCALE);
    return bit;
  });
  const codePlain = vi.spyOn(RangeEncoder.prototype, 'codePlain').mockImplementation((value, plain) => {
    bits += plain;
    return value;
  });
  write();
  code.mockRestore();
  codePlain.mockRestore();
  return bits / 8;
}

/** Returns the order-0 entropy of the mask and the codebook indices, in bytes. */
function independentBytes(codes: Uint8Array): number {
  return entropyBytes(codes.map((code) => Math.min(1, code))) + entropyBytes(codes.filter((code) => code > 0));
}

describe.skipIf(!existsSync(mnist))(
  'trained on MNIST (skipped unless MURMUR_DATASETS has mnist)',
  { tags: 'datasets' },
  () => {
    let work: Awaited<ReturnType<typeof trained>>;
    beforeAll(async () => {
      work = await trained();
    });

    it('each coder compresses weights to nearly the entropy of its model', () => {
      for (const { codes, context } of work.kernels) {
        const adaptive = () => contextCoder.encode(codes, context).length;
        expect(adaptive()).toBeLessThan(1.001 * foretold(adaptive) + 1);
        for (const coder of [riceCoder, huffmanCoder]) {
          expect(coder.encode(codes, context).length).toBeLessThan(1.02 * independentBytes(codes) + TABLE_BYTES);
        }
      }
    });

    it('each codec compresses updates to nearly the entropy of its model', () => {
      const { layout, residual } = work;
      const range = { low: 0, high: layout.size };
      const positions = new TopKSelector(layout.size).select(
        residual,
        range,
        0.01 * layout.size,
        seededRandom(0),
        null,
      );
      const bytesOf = (code: UpdateCodec) =>
        code.encode(residual, positions, { layout, range, unit: 2 ** -24 }).encoded.payload.length;
      const adaptive = () => bytesOf(adaptiveSignsCodec);
      expect(adaptive()).toBeLessThan(1.001 * foretold(adaptive) + 1);
      const chosen = new Uint8Array(layout.size);
      for (const position of positions) chosen[position] = 1;
      expect(bytesOf(signMagnitudeCodec)).toBeLessThan(1.02 * (entropyBytes(chosen) + positions.length / 8));
    });
  },
);
