import type { CodedTensor } from '../../../src/compression/coded-tensor.ts';
import {
  type LearnedValues,
  nearest,
  type Quantizer,
  toHalfCodebook,
} from '../../../src/compression/quantizers/quantizer.ts';
import { quantizerOf } from '../../../src/compression/quantizers/quantizers.ts';
import { hasWindows, SharedWindows } from '../../../src/compression/quantizers/shared-windows.ts';
import type { Layout, TensorSlot } from '../../../src/config/variable-layout.ts';
import { writeNearest } from '../../../src/kernels/unpruned.ts';

/**
 * Small but sensitive tensors get at least `FINE_LEVELS` codebook values. These are biases, gains, embeddings, unpruned
 * convolutions, and weight tensors with fewer than `SMALL_TENSOR_SIZE` entries.
 */
const FINE_LEVELS = 16;
export const SMALL_TENSOR_SIZE = 4_000;
/** Embeddings affect every later layer, so they get a larger codebook if they are a small fraction of the model. */
const EMBEDDING_LEVELS = 96;
const FEW_EMBEDDINGS = 0.05;

export interface CodebookSettings {
  readonly quantizer: Quantizer;
  /** The codebook size for large weight tensors. */
  readonly levels: number;
  /** The weight tensors that may be pruned. */
  readonly prunable: readonly TensorSlot[];
}

/** The codebooks of all tensors in a model. They are empty until the first `refresh`. */
export class Codebooks {
  readonly #slots: readonly TensorSlot[];
  readonly #settings: CodebookSettings;
  /** The codebook of each tensor. This array and the maps below are indexed by the tensor's position in the layout. */
  #values: readonly Float32Array[] = [];
  /** Codebooks that are trained by gradient descent. */
  readonly #learned = new Map<number, LearnedValues>();
  readonly #windows = new Map<number, SharedWindows>();
  readonly #embeddingLevels: number;

  constructor({ size, tensors }: Layout, settings: CodebookSettings) {
    this.#slots = tensors;
    const embedded = tensors.reduce((sum, slot) => sum + (slot.role === 'embedding' ? slot.size : 0), 0);
    this.#embeddingLevels = embedded <= FEW_EMBEDDINGS * size ? EMBEDDING_LEVELS : FINE_LEVELS;
    this.#settings = settings;
    if (!settings.quantizer.sharesWindows) return;
    for (const [index, slot] of tensors.entries()) {
      if (hasWindows(slot)) this.#windows.set(index, new SharedWindows(slot));
    }
  }

  /** The codebook of each tensor. A refresh replaces the list. */
  get values(): readonly Float32Array[] {
    return this.#values;
  }

  get isEmpty(): boolean {
    return this.#values.length === 0;
  }

  /** Refits the codebooks to the shared weights. `kept` lists each tensor's unpruned indices in the flat vector. */
  refresh(shared: Float32Array, kept: readonly Uint32Array[]): void {
    const { quantizer, levels } = this.#settings;
    const isFirst = this.isEmpty;
    this.#values = this.#slots.map((slot, index) => {
      this.#windows.get(index)?.refresh(entriesOf(slot, shared));
      const entries = this.#sharedEntries(index, shared);
      const places = kept[index]!;
      const values = new Float32Array(places.length);
      for (let k = 0; k < places.length; k++) values[k] = entries[places[k]! - slot.offset]!;
      if (values.length === 0) return values;
      const isFine = slot.size < SMALL_TENSOR_SIZE || !this.#settings.prunable.includes(slot);
      if (isFine) {
        const fine = slot.role === 'embedding' ? this.#embeddingLevels : FINE_LEVELS;
        return fitCodebook(quantizerOf(), values, Math.max(levels, fine), slot, this.#values[index]);
      }
      if (isFirst && quantizer.createLearned) this.#learned.set(index, quantizer.createLearned(values, levels));
      const learned = this.#learned.get(index);
      return learned
        ? toHalfCodebook(learned.codebook)
        : fitCodebook(quantizer, values, levels, slot, this.#values[index]);
    });
  }

  /** Updates the learned codebooks, given the unquantized weights and their gradient. */
  learn(weights: Float32Array, gradient: Float32Array, kept: readonly Uint32Array[]): void {
    if (this.#learned.size === 0) return;
    for (const [index, values] of this.#learned) values.learn(weights, gradient, kept[index]!);
    this.#values = this.#values.map((values, index) => {
      const learned = this.#learned.get(index);
      return learned === undefined ? values : toHalfCodebook(learned.codebook);
    });
  }

  /** Quantizes the unpruned parameters and writes them to `into`. */
  write(parameters: Float32Array, kept: readonly Uint32Array[], into: Float32Array): void {
    for (const [index, slot] of this.#slots.entries()) {
      const entries = this.#sharedEntries(index, parameters);
      writeNearest(entriesOf(slot, into), entries, this.#values[index]!, kept[index]!, slot.offset);
    }
  }

  coded(parameters: Float32Array, kept: readonly Uint32Array[]): readonly CodedTensor[] {
    return this.#slots.map(({ offset, size }, index) => {
      const codes = new Uint8Array(size);
      const codebook = this.#values[index]!;
      const entries = this.#sharedEntries(index, parameters);
      for (const i of kept[index]!) codes[i - offset] = 1 + nearest(codebook, entries[i - offset]!);
      return { codes, codebook };
    });
  }

  /** Returns a tensor's entries, with each clustered convolution window replaced by its cluster mean. */
  #sharedEntries(index: number, parameters: Float32Array): Float32Array {
    const entries = entriesOf(this.#slots[index]!, parameters);
    const windows = this.#windows.get(index);
    if (windows === undefined) return entries;
    const shared = new Float32Array(entries.length);
    windows.share(entries, shared);
    return shared;
  }
}

/** Returns a view of one tensor in the flat vector. */
function entriesOf({ offset, size }: TensorSlot, parameters: Float32Array): Float32Array {
  return parameters.subarray(offset, offset + size);
}

function fitCodebook(
  quantizer: Quantizer,
  values: Float32Array,
  levels: number,
  slot: TensorSlot,
  previous?: Float32Array,
): Float32Array {
  return toHalfCodebook(
    previous && quantizer.refit ? quantizer.refit(values, levels, previous) : quantizer.codebook(values, levels, slot),
  );
}
