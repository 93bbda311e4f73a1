import type { Delta } from '../../src/sum/delta.ts';
import { type TensorLayout, tensorIndexAt } from '../../src/sum/tensor-layout.ts';
import { CHUNK_VALUES } from './loop-weights.ts';

/** The number of entries that are sampled from each received update. */
const SAMPLES = 256;
/** Bounds the memory for samples while the loop does not upload their chunk. */
const MAX_WAITING = 1024;
/** The fraction of its past that a count keeps with each pass. */
const RETENTION = 0.9;

/** Measures, for each tensor, the fraction of the entries in other peers' updates that this peer changes too. */
export class UpdateOverlap {
  readonly #layout: TensorLayout;
  /** Sampled positions by chunk. Whether this peer has changed them is known once the loop uploads them. */
  readonly #waiting = new Map<number, number[]>();
  readonly #compared: Float64Array;
  readonly #overlapping: Float64Array;

  constructor(layout: TensorLayout) {
    this.#layout = layout;
    this.#compared = new Float64Array(layout.tensors.length);
    this.#overlapping = new Float64Array(layout.tensors.length);
  }

  received({ positions, offset }: Delta): void {
    if (positions === null) return;
    const stride = Math.ceil(positions.length / SAMPLES);
    for (let k = 0; k < positions.length; k += stride) {
      const position = offset + positions[k]!;
      const chunk = Math.floor(position / CHUNK_VALUES);
      const waiting = this.#waiting.get(chunk) ?? [];
      if (waiting.length < MAX_WAITING) waiting.push(position);
      this.#waiting.set(chunk, waiting);
    }
  }

  /** Compares the samples with a chunk of an upload. `before` is that chunk as it was handed out. */
  uploaded(before: Float32Array, after: Float32Array, offset: number, residual: Float32Array): void {
    const end = offset + after.length;
    for (let chunk = Math.floor(offset / CHUNK_VALUES); chunk * CHUNK_VALUES < end; chunk++) {
      const rest: number[] = [];
      for (const at of this.#waiting.get(chunk) ?? []) {
        if (at < offset || at >= end) rest.push(at);
        else this.#count(at, residual[at] !== 0 || before[at - offset] !== after[at - offset]);
      }
      this.#waiting.set(chunk, rest);
    }
  }

  endPass(): void {
    for (const counts of [this.#compared, this.#overlapping]) counts.set(counts.map((count) => RETENTION * count));
  }

  /** Returns the overlap of the tensor with this index, or 1 if nothing is known about it. */
  of(tensor: number): number {
    return this.#compared[tensor] === 0 ? 1 : this.#overlapping[tensor]! / this.#compared[tensor]!;
  }

  #count(position: number, isChanged: boolean): void {
    const tensor = tensorIndexAt(this.#layout, position);
    this.#compared[tensor]!++;
    if (isChanged) this.#overlapping[tensor]!++;
  }
}
