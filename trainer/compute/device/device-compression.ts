import type { Tensor } from '@tensorflow/tfjs-core';
import * as core from '@tensorflow/tfjs-core';
import { constantOf } from '../../optimizers/device-optimizers.ts';
import { applyChanges } from './apply-changes.ts';
import { type Bucket, DeviceVector } from './buckets.ts';

/** No weight exceeds this boundary, which pads the tables of shorter codebooks. */
const PADDING = 3e38;

/** How the next steps prune and quantize the weights. Each array is replaced when its content changes. */
export interface StepCompression {
  /** 0 for each pruned weight, and 1 for the others. Null if the steps use all weights. */
  readonly mask: Uint8Array | null;
  /** The ascending codebook of each tensor. Null if the steps use the exact values. */
  readonly codebooks: readonly Float32Array[] | null;
  /** Whether the optimizer skips the pruned weights. Otherwise they get the straight-through gradient. */
  readonly freezesPruned: boolean;
}

/** The codebooks of a bucket's tensors, each padded to `width` entries, which is a power of two. */
interface CodebookTable {
  readonly width: number;
  readonly values: Tensor;
  /** For each value, the midpoint between it and the one before. */
  readonly boundaries: Tensor;
}

/** A pruning mask and codebooks on a device. Call its methods inside `onBackend` and `tidy`. */
export class DeviceCompression {
  readonly #buckets: readonly Bucket[];
  /** For each entry of a bucket, the index of its tensor in the bucket. */
  readonly #tensorIndices: readonly ReturnType<typeof constantOf>[];
  readonly #mask: DeviceVector;
  #tables: readonly CodebookTable[] = [];
  #current: StepCompression = { mask: null, codebooks: null, freezesPruned: false };
  /** What the device holds. It stays there during dense phases. */
  #uploadedMask: StepCompression['mask'] = null;
  #uploadedCodebooks: StepCompression['codebooks'] = null;

  constructor(buckets: readonly Bucket[]) {
    this.#buckets = buckets;
    this.#tensorIndices = buckets.map(({ layout }) => constantOf(layout, (slot) => layout.tensors.indexOf(slot)));
    this.#mask = new DeviceVector(buckets);
  }

  /** Uploads what has changed since the last call. */
  update(compression: StepCompression): void {
    const { mask, codebooks } = compression;
    this.#current = compression;
    if (mask !== null) this.uploadMask(mask);
    if (codebooks !== null && codebooks !== this.#uploadedCodebooks) this.#uploadCodebooks(codebooks);
  }

  /** Returns a bucket's weights as the forward pass sees them. */
  compress(bucket: number, weights: Tensor): Tensor {
    const { mask, codebooks } = this.#current;
    const quantized = codebooks === null ? weights : this.#quantize(bucket, weights);
    return mask === null ? quantized : this.prune(bucket, quantized);
  }

  /** Applies the uploaded mask to a bucket's values. */
  prune(bucket: number, values: Tensor): Tensor {
    return core.mul(values, this.#mask.get(bucket));
  }

  /** Whether the optimizer has to skip the pruned weights. */
  get freezesPruned(): boolean {
    return this.#current.mask !== null && this.#current.freezesPruned;
  }

  /** Uploads only the entries that have flipped, because a refresh changes few of them. */
  uploadMask(mask: Uint8Array): void {
    const before = this.#uploadedMask;
    if (mask === before) return;
    if (before === null)
      for (const [bucket, { layout }] of this.#buckets.entries()) this.#mask.set(bucket, core.fill([layout.size], 1));
    const hasFlipped = (i: number) => mask[i] !== (before?.[i] ?? 1);
    let count = 0;
    for (let i = 0; i < mask.length; i++) if (hasFlipped(i)) count++;
    const [positions, values] = [new Uint32Array(count), new Float32Array(count)];
    for (let i = 0, k = 0; k < count; i++) {
      if (!hasFlipped(i)) continue;
      positions[k] = i;
      values[k++] = mask[i] === 0 ? -1 : 1;
    }
    applyChanges(this.#mask, this.#buckets, { replaced: null, added: [{ positions, values }] });
    this.#uploadedMask = mask;
  }

  #uploadCodebooks(codebooks: readonly Float32Array[]): void {
    for (const { values, boundaries } of this.#tables) core.dispose([values, boundaries]);
    const remaining = [...codebooks];
    this.#tables = this.#buckets.map(({ layout }) => createTable(remaining.splice(0, layout.tensors.length)));
    this.#uploadedCodebooks = codebooks;
  }

  /** Rounds all tensors of a bucket to their nearest codebook values, with one binary search. */
  #quantize(bucket: number, weights: Tensor): Tensor {
    const { width, values, boundaries } = this.#tables[bucket]!;
    let index = core.add(core.zerosLike(weights), core.mul(this.#tensorIndices[bucket]!(core), width));
    for (let step = width / 2; step >= 1; step /= 2) {
      const low = index;
      index = core.tidy(() => {
        const high = core.add(low, step);
        return core.where(core.greater(weights, lookUp(boundaries, high)), high, low);
      });
      low.dispose();
    }
    return lookUp(values, index);
  }
}

function createTable(codebooks: readonly Float32Array[]): CodebookTable {
  const width = 2 ** Math.ceil(Math.log2(Math.max(1, ...codebooks.map(({ length }) => length))));
  const values = new Float32Array(width * codebooks.length);
  const boundaries = new Float32Array(values.length).fill(PADDING);
  for (const [tensor, codebook] of codebooks.entries()) {
    values.set(codebook, width * tensor);
    for (let k = 1; k < codebook.length; k++) boundaries[width * tensor + k] = (codebook[k - 1]! + codebook[k]!) / 2;
  }
  return { width, values: core.keep(core.tensor1d(values)), boundaries: core.keep(core.tensor1d(boundaries)) };
}

/** Gathers at float32 indices. TensorFlow's stock kernel would download them, so it uses that of embeddings. */
function lookUp(table: Tensor, tokens: Tensor): Tensor {
  return core.getKernel('Embed', core.getBackend())
    ? core.engine().runKernel('Embed', { table, tokens })
    : core.gather(table, core.cast(tokens, 'int32'));
}
