import { nativeLoop } from '../../compute/native-loop.ts';
import type { Layout, TensorSlot } from '../../models/layout.ts';
import { halves, type LearnedValues, nearest, type Quantizer } from '../quantizers/quantizer.ts';
import { quantizerOf } from '../quantizers/quantizers.ts';
import { hasWindows, SharedWindows } from '../quantizers/shared-windows.ts';
import type { CodedTensor } from './coded-tensor.ts';

/**
 * What is few and acts on much has more values than a large kernel: biases, gains and embeddings, which are never pruned, convolutions that
 * are whole, and kernels of fewer entries than this.
 */
const FINE_LEVELS = 16;
const SMALL_KERNEL = 4_000;
/** Every sample passes an embedding first. Where all of them are no more than this share of a network, their values cost little. */
const EMBEDDING_LEVELS = 96;
const FEW_EMBEDDINGS = 0.05;

export interface CodebookSettings {
  readonly quantizer: Quantizer;
  /** Values in a large kernel. */
  readonly levels: number;
  /** The kernels that may be pruned. */
  readonly prunable: readonly TensorSlot[];
}

/** The few values that the tensors of a small replica have, from the first renewal on. */
export class Codebooks {
  readonly #slots: readonly TensorSlot[];
  readonly #settings: CodebookSettings;
  /** By the place of a tensor in the layout, as all below. */
  #values: readonly Float32Array[] = [];
  /** Of codebooks that learn by gradient. */
  readonly #learned = new Map<number, LearnedValues>();
  readonly #windows = new Map<number, SharedWindows>();
  readonly #embeddingLevels: number;

  constructor({ size, tensors }: Layout, settings: CodebookSettings) {
    this.#slots = tensors;
    const embedded = tensors.reduce((sum, slot) => sum + (slot.role === 'embedding' ? slot.size : 0), 0);
    this.#embeddingLevels = embedded <= FEW_EMBEDDINGS * size ? EMBEDDING_LEVELS : FINE_LEVELS;
    this.#settings = settings;
    if (!settings.quantizer.sharesWindows) return;
    for (const [index, slot] of tensors.entries())
      if (hasWindows(slot)) this.#windows.set(index, new SharedWindows(slot));
  }

  get isEmpty(): boolean {
    return this.#values.length === 0;
  }

  /** @param kept per tensor, the places in the whole vector of what is not pruned */
  renew(shared: Float32Array, kept: readonly Uint32Array[]): void {
    const { quantizer, levels } = this.#settings;
    const isFirst = this.isEmpty;
    this.#values = this.#slots.map((slot, index) => {
      this.#windows.get(index)?.renew(entriesOf(slot, shared));
      const entries = this.#sharedEntries(index, shared);
      const places = kept[index]!;
      const values = new Float32Array(places.length);
      for (let k = 0; k < places.length; k++) values[k] = entries[places[k]! - slot.offset]!;
      if (values.length === 0) return values;
      const isFine = slot.size < SMALL_KERNEL || !this.#settings.prunable.includes(slot);
      if (isFine) {
        const fine = slot.role === 'embedding' ? this.#embeddingLevels : FINE_LEVELS;
        return renewed(quantizerOf(), values, Math.max(levels, fine), this.#values[index]);
      }
      if (isFirst && quantizer.createLearned) this.#learned.set(index, quantizer.createLearned(values, levels));
      const learned = this.#learned.get(index);
      return learned ? halves(learned.codebook) : renewed(quantizer, values, levels, this.#values[index]);
    });
  }

  /** Takes a gradient, and the weights before they got their values. */
  learn(weights: Float32Array, gradient: Float32Array, kept: readonly Uint32Array[]): void {
    if (this.#learned.size === 0) return;
    for (const [index, values] of this.#learned) values.learn(weights, gradient, kept[index]!);
    this.#values = this.#values.map((values, index) => {
      const learned = this.#learned.get(index);
      return learned === undefined ? values : halves(learned.codebook);
    });
  }

  /** Writes what is kept of the parameters over `into`, with its values. */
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

  /** A tensor's entries, each as the mean of those that it shares a value with. */
  #sharedEntries(index: number, parameters: Float32Array): Float32Array {
    const entries = entriesOf(this.#slots[index]!, parameters);
    const windows = this.#windows.get(index);
    if (windows === undefined) return entries;
    const shared = new Float32Array(entries.length);
    windows.share(entries, shared);
    return shared;
  }
}

/** Of a tensor that begins at `offset` in the whole vector, of which the places are. */
const writeNearest = nativeLoop(
  'writeNearest',
  (into: Float32Array, entries: Float32Array, codebook: Float32Array, places: Uint32Array, offset: number): void => {
    for (const i of places) into[i - offset] = codebook[nearest(codebook, entries[i - offset]!)]!;
  },
);

/** A view. */
function entriesOf({ offset, size }: TensorSlot, parameters: Float32Array): Float32Array {
  return parameters.subarray(offset, offset + size);
}

function renewed(quantizer: Quantizer, values: Float32Array, levels: number, former?: Float32Array): Float32Array {
  return halves(
    former && quantizer.renewed ? quantizer.renewed(values, levels, former) : quantizer.codebook(values, levels),
  );
}
