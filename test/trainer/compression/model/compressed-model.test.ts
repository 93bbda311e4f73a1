import { describe, expect, test } from 'vitest';
import { type CodedTensor, restoreTensors } from '../../../../src/compression/coded-tensor.ts';
import { QUANTIZE_FROM } from '../../../../src/compression/schedule.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { CompressedModel } from '../../../../trainer/compression/model/compressed-model.ts';
import { tensorBytes } from '../../../../trainer/compression/model/file-size.ts';
import { modelSpecOf } from '../../../../trainer/models/model-spec.ts';
import { network } from '../../../../trainer/models/network.ts';
import { layoutOf } from '../../../support/layouts.ts';

const layout = layoutOf([
  { name: 'wide/kernel', shape: [80, 50] },
  { name: 'wide/bias', shape: [50] },
  { name: 'last/kernel', shape: [50, 10] },
  { name: 'last/bias', shape: [10] },
]);
const random = seededRandom(3);
const shared = Float32Array.from({ length: layout.size }, () => random.normal());
const isKernel = (index: number) =>
  layout.tensors.some(({ role, offset, size }) => role === 'kernel' && index >= offset && index < offset + size);

/** Returns the pruning mask: one byte per entry, 0 if pruned. */
function maskOf(replica: CompressedModel): Uint8Array {
  const kept = new Uint8Array(layout.size);
  for (const place of replica.kept()?.flatMap((places) => [...places]) ?? kept.keys()) kept[place] = 1;
  return kept;
}

function keptShare(replica: CompressedModel): number {
  const kernels = maskOf(replica).filter((_, index) => isKernel(index));
  return kernels.reduce((sum, kept) => sum + kept, 0) / kernels.length;
}

describe('a compressed model', () => {
  test('starts pruning after a quarter of the run and never prunes biases', () => {
    const replica = new CompressedModel(layout, { density: 0.1, levels: 4 });
    expect(replica.isDue(0.24)).toBe(false);
    expect(keptShare(replica)).toBe(1);
    const shares = [0.3, 0.4, 0.5, 0.6, 0.9].map((progress) => {
      expect(replica.isDue(progress)).toBe(true);
      replica.refresh(shared, progress);
      expect(replica.isDue(progress)).toBe(false);
      return keptShare(replica);
    });
    for (const [k, share] of shares.entries()) if (k > 0) expect(share).toBeLessThanOrEqual(shares[k - 1]!);
    expect(shares.at(-1)!).toBeGreaterThan(0.08);
    expect(shares.at(-1)!).toBeLessThan(0.15);
    expect(maskOf(replica).every((kept, index) => kept === 1 || isKernel(index))).toBe(true);
  });

  test('keeps as many weights as the size goal allows', () => {
    const sizes = [700, 1200, 2400].map((bytes) => {
      const replica = new CompressedModel(layout, { bytes, density: 1, levels: 8 });
      for (let progress = 0.25; progress < 1; progress += 1 / 150) replica.refresh(shared, progress);
      return tensorBytes(replica.tensors(shared), layout);
    });
    expect(sizes[0]).toBeGreaterThan(630);
    expect(sizes[0]).toBeLessThanOrEqual(700);
    expect(sizes[1]).toBeGreaterThan(1080);
    expect(sizes[1]).toBeLessThanOrEqual(1200);
    const unpruned = new CompressedModel(layout, { density: 1, levels: 8 });
    unpruned.refresh(shared, 1);
    expect(sizes[2]).toBeGreaterThan(0.95 * tensorBytes(unpruned.tensors(shared), layout));
    expect(sizes[2]).toBeLessThanOrEqual(2400);
  });

  test('trims a file that grows near the end of the run', () => {
    const replica = new CompressedModel(layout, { bytes: 1200, density: 1, levels: 8, pruner: 'global' });
    for (let progress = 0.25; progress < 0.97; progress += 1 / 150) replica.refresh(shared, progress);
    // Some weights regrow, while hysteresis keeps the weights that they overtake.
    const mask = maskOf(replica);
    const grown = shared.map((value, i) => (mask[i] === 0 && i % 15 === 0 ? 2 * Math.sign(value) + value : value));
    replica.refresh(grown, 0.99);
    expect(tensorBytes(replica.tensors(grown), layout)).toBeLessThanOrEqual(1200);
  });

  test('trains learned codebooks from the gradients', () => {
    const large = layoutOf([{ name: 'large/kernel', shape: [80, 60] }]);
    const draws = seededRandom(4);
    const values = Float32Array.from({ length: large.size }, () => draws.normal());
    const replica = new CompressedModel(large, { density: 1, levels: 5, quantizer: 'learned-steps' });
    replica.refresh(values, QUANTIZE_FROM);
    const weights = new Float32Array(large.size);
    const spread = () => {
      replica.compress(values, weights);
      return Math.max(...weights);
    };
    const before = spread();
    // The loss decreases as the largest weights grow.
    for (let step = 0; step < 50; step++)
      replica.learn(
        weights,
        weights.map((weight) => -weight),
      );
    expect(spread()).toBeGreaterThan(1.1 * before);
    replica.refresh(values, 0.9);
    expect(spread()).toBeGreaterThan(1.1 * before);
  });

  test('restores a pruned weight that has grown, but not one that only fluctuates', () => {
    const replica = new CompressedModel(layout, { density: 0.1, levels: null });
    replica.refresh(shared, 0.7);
    const before = maskOf(replica).slice();
    const trembling = shared.map((value) => value * (1 + 0.04 * Math.sign(random.normal())));
    const grown = before.indexOf(0);
    trembling[grown] = 10;
    replica.refresh(trembling, 0.8);
    const returned = [...maskOf(replica).keys()].filter((index) => maskOf(replica)[index]! > before[index]!);
    expect(returned).toEqual([grown]);
  });

  test('trains with the same quantized values that it saves', () => {
    const replica = new CompressedModel(layout, { density: 0.2, levels: 4 });
    const trained = new Float32Array(layout.size);
    const shipped = new Float32Array(layout.size);
    replica.refresh(shared, 0.65);
    replica.compress(shared, trained);
    expect(new Set(trained.subarray(0, 4_000)).size).toBeGreaterThan(100);
    replica.refresh(shared, QUANTIZE_FROM);
    replica.compress(shared, trained);
    expect(new Set(trained.subarray(0, 4_000)).size).toBe(5);
    restoreTensors(replica.tensors(shared), layout, shipped);
    expect(shipped).toEqual(trained);
  });

  test('can be saved in compressed form at any time', () => {
    const replica = new CompressedModel(layout, { density: 0.2, levels: 4 });
    const [wide, bias] = replica.tensors(shared) as readonly CodedTensor[];
    expect([wide!.codebook.length, bias!.codebook.length]).toEqual([4, 16]);
    expect(wide!.codes.every((code) => code >= 1 && code <= 4)).toBe(true);
  });

  test('does not quantize if the budget has no levels', () => {
    const replica = new CompressedModel(layout, { density: 0.2, levels: null });
    replica.refresh(shared, 0.9);
    const [wide] = replica.tensors(shared) as readonly Float32Array[];
    expect(wide).toEqual(
      Float32Array.from(shared.subarray(0, 4_000), (value, i) => (maskOf(replica)[i] === 0 ? 0 : value)),
    );
  });

  test('trains only unpruned weights at low density, and all weights at high density', () => {
    for (const density of [0.1, 0.3]) {
      const replica = new CompressedModel(layout, { density, levels: null });
      expect([replica.trainable(), replica.trainableMask()]).toEqual([null, null]);
      replica.refresh(shared, 0.9);
      expect(replica.trainable()).toBe(density > 0.2 ? null : replica.kept());
      expect(replica.trainableMask()).toEqual(density > 0.2 ? null : maskOf(replica));
    }
  });

  test('does not prune convolutions that are a small part of the kept weights', () => {
    const image = layoutOf([
      { name: 'convolution/kernel', shape: [3, 3, 4, 8] },
      { name: 'dense/kernel', shape: [100, 50] },
    ]);
    const values = Float32Array.from({ length: image.size }, () => random.normal());
    const keptAt = (density: number) => {
      const replica = new CompressedModel(image, { density, levels: null });
      replica.refresh(values, 0.9);
      return replica.kept()!.map(({ length }) => length);
    };
    const [convolution, dense] = keptAt(0.2);
    expect(convolution).toBe(288);
    expect(convolution! + dense!).toBeGreaterThan(0.19 * image.size);
    expect(convolution! + dense!).toBeLessThan(0.22 * image.size);
    expect(keptAt(0.1)[0]).toBeLessThan(288);
  });

  test('never prunes depthwise kernels, embeddings, gains and biases, and gives them sixteen values', () => {
    const { layout } = modelSpecOf(
      network([8], ({ Embedding, Reshape, SeparableConv2D, LayerNormalization, Flatten, Dense }, tokens) => {
        const image = Reshape(Embedding(tokens, { inputDim: 20, outputDim: 32 }), { targetShape: [8, 8, 4] });
        const seen = LayerNormalization(SeparableConv2D(image, { filters: 24, kernelSize: 3, padding: 'same' }));
        return Dense(Flatten(seen), { units: 4 });
      }).toJSON(),
    );
    const values = Float32Array.from({ length: layout.size }, () => random.normal());
    // The 1x1 convolution is more than a third of the kept weights, so it is pruned along with the dense layer.
    const replica = new CompressedModel(layout, { density: 0.03, levels: 4 });
    replica.refresh(values, 0.9);
    const kept = replica.kept()!;
    const tensors = replica.tensors(values) as readonly CodedTensor[];
    for (const [index, { name, size }] of layout.tensors.entries()) {
      const isPruned = /pointwise_kernel|dense_1.kernel/.test(name);
      expect(kept[index]!.length < size, name).toBe(isPruned);
      if (!isPruned && size > 16) expect(tensors[index]!.codebook.length, name).toBe(16);
    }
  });

  test('uses a larger codebook for an embedding that is a small part of the model', () => {
    const valuesOf = (tokens: number) => {
      const text = layoutOf([
        { name: 'embedding/embeddings', shape: [tokens, 10] },
        { name: 'dense/kernel', shape: [100, 200] },
      ]);
      const values = Float32Array.from({ length: text.size }, () => random.normal());
      const replica = new CompressedModel(text, { density: 1, levels: 8 });
      return (replica.tensors(values) as readonly CodedTensor[]).map(({ codebook }) => codebook.length);
    };
    expect(valuesOf(100)).toEqual([96, 8]);
    expect(valuesOf(200)).toEqual([16, 8]);
  });

  test('uses sixteen values for unpruned convolutions of any size', () => {
    const image = layoutOf([
      { name: 'convolution/kernel', shape: [3, 3, 32, 16] },
      { name: 'dense/kernel', shape: [100, 50] },
    ]);
    const values = Float32Array.from({ length: image.size }, () => random.normal());
    const valuesAt = (density: number) => {
      const replica = new CompressedModel(image, { density, levels: 8 });
      replica.refresh(values, 0.9);
      return (replica.tensors(values) as readonly CodedTensor[]).map(({ codebook }) => codebook.length);
    };
    expect(valuesAt(1)).toEqual([16, 8]);
    expect(valuesAt(0.5)).toEqual([8, 8]);
  });
});
