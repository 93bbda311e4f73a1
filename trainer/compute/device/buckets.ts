import type { Tensor } from '@tensorflow/tfjs-core';
import * as core from '@tensorflow/tfjs-core';
import { type Layout, layoutOf, type TensorSlot } from '../../../src/config/variable-layout.ts';
import { intersects, type Range } from '../../../src/sum/delta.ts';

/** A tensor of this size has its own bucket, because joining it to others would cost more than its launches. */
const LARGE_TENSOR = 2 ** 17;
const MAX_JOINED = 2 ** 20;
/** A larger model moves as a whole only bucket by bucket, so that the device needs no second copy. */
export const MAX_TRANSFER = 2 ** 23;

/** Consecutive tensors that a device holds as one vector, as DDP does. That bounds both launches and temporaries. */
export interface Bucket extends Range {
  /** Its offsets count from `low`. */
  readonly layout: Layout;
}

export function bucketsOf({ tensors }: Layout): Bucket[] {
  const groups: TensorSlot[][] = [];
  for (const tensor of tensors) {
    const first = groups.at(-1)?.[0];
    const joins =
      first &&
      Math.max(first.size, tensor.size) < LARGE_TENSOR &&
      tensor.offset + tensor.size - first.offset <= MAX_JOINED;
    if (joins) groups.at(-1)!.push(tensor);
    else groups.push([tensor]);
  }
  return groups.map((group) => {
    const [low, layout] = [group[0]!.offset, layoutOf(group)];
    return { low, high: low + layout.size, layout };
  });
}

/** A vector of a model's size on a device, in buckets. Call its methods inside `onBackend` and `tidy`. */
export class DeviceVector {
  readonly #buckets: readonly Bucket[];
  /** A missing part is all zeros. */
  #parts: (Tensor | undefined)[] = [];

  constructor(buckets: readonly Bucket[]) {
    this.#buckets = buckets;
  }

  get isEmpty(): boolean {
    return this.#parts.length === 0;
  }

  get(bucket: number): Tensor {
    return this.#parts[bucket] ?? core.fill([this.#buckets[bucket]!.layout.size], 0);
  }

  /** Takes ownership of a new tensor. */
  set(bucket: number, part: Tensor): void {
    this.#parts[bucket]?.dispose();
    this.#parts[bucket] = core.keep(part);
  }

  free(bucket: number): void {
    this.#parts[bucket]?.dispose();
    this.#parts[bucket] = undefined;
  }

  /** Returns the pieces of a range. */
  slices(range: Range): Tensor[] {
    return this.#overlaps(range).map(({ bucket, from, to }) => core.slice(this.get(bucket), from, to - from));
  }

  replace(offset: number, values: Tensor): void {
    for (const { bucket, from, to } of this.#overlaps({ low: offset, high: offset + values.size })) {
      const { low, layout } = this.#buckets[bucket]!;
      const parts = [core.slice(values, low + from - offset, to - from)];
      if (from > 0) parts.unshift(core.slice(this.get(bucket), 0, from));
      if (to < layout.size) parts.push(core.slice(this.get(bucket), to));
      this.set(bucket, core.concat(parts));
    }
  }

  /** Uploads all values. A backend may read them late, so they are copied. */
  upload(values: Float32Array): void {
    for (const [bucket, { low, high }] of this.#buckets.entries())
      this.set(bucket, core.tensor1d(values.slice(low, high)));
  }

  /** It needs no `onBackend`. */
  async download(values: Float32Array = new Float32Array(this.#buckets.at(-1)!.high)): Promise<Float32Array> {
    for (const [bucket, part] of this.#parts.entries())
      if (part) values.set(await part.data(), this.#buckets[bucket]!.low);
    return values;
  }

  clear(): void {
    for (const part of this.#parts.splice(0)) part?.dispose();
  }

  #overlaps(range: Range): { bucket: number; from: number; to: number }[] {
    return this.#buckets.flatMap(({ low, high }, bucket) =>
      intersects({ low, high }, range)
        ? { bucket, from: Math.max(range.low, low) - low, to: Math.min(range.high, high) - low }
        : [],
    );
  }
}
