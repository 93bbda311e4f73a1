import { sampleIndex } from '../../../peer/accumulator/guards/step-size.ts';
import type { ChunkChange } from '../../../peer/accumulator/vectors/chunk-change.ts';
import { SKETCH_VALUES } from '../../../protocols/status/constants.ts';

/** Entries of each chunk that enter the sketch. */
const SAMPLES = 256;
/** The order of a sum changes a gradient by less than this fraction. Two different batches may come within a percent. */
const TOLERANCE = 1e-4;
/** The same weights, loaded in different precisions, make changes that differ by less than this fraction. */
const PRECISION_TOLERANCE = 0.1;
/** Fewer nonzero entries than this can match by chance. Adam's first step holds only signs, so it needs more of them. */
const MIN_VALUES = 4;
const MIN_SIGNS = 64;

/**
 * A count sketch of a peer's first gradient, or else of its first step. Peers begin with the same weights, so equal
 * sketches mean that they train on the same batches.
 */
export class BatchSketch {
  /** Null until the first sync that changes the weights has ended. */
  values: readonly number[] | null = null;
  isOfGradient = false;
  readonly #buckets = new Float32Array(SKETCH_VALUES);
  /** The number of entries that have been added, and of those that were not zero. */
  #position = 0;
  #entries = 0;

  /** Adds a chunk of a sync. */
  addStep(chunk: ChunkChange): void {
    if (this.values !== null) return;
    for (let k = Math.min(SAMPLES, chunk.length) - 1; k >= 0; k--) this.#add(chunk.at(sampleIndex(k, chunk.length)));
  }

  /**
   * Concludes a sync.
   *
   * @param gradient Entries of the gradient, which are used instead of the step if the loop provides them.
   * @param isNormalized Whether the optimizer normalizes its steps, as Adam does.
   */
  endSync(gradient: readonly number[], isNormalized: boolean): void {
    this.isOfGradient = gradient.length > 0;
    if (this.isOfGradient) this.#clear();
    for (const entry of gradient) this.#add(entry);
    const needed = !this.isOfGradient && isNormalized ? MIN_SIGNS : MIN_VALUES;
    if (this.#entries >= needed && this.#buckets.every(Number.isFinite)) this.values = [...this.#buckets];
    this.#clear();
  }

  matches(other: readonly number[]): boolean {
    return this.#isWithin(TOLERANCE, other);
  }

  /** Like `matches`, for peers that may round their weights differently. */
  resembles(other: readonly number[]): boolean {
    return this.#isWithin(PRECISION_TOLERANCE, other);
  }

  #isWithin(tolerance: number, other: readonly number[]): boolean {
    const { values } = this;
    if (values === null) return false;
    return Math.hypot(...values.map((value, k) => value - other[k]!)) < tolerance * Math.hypot(...values);
  }

  #add(entry: number): void {
    const hash = Math.imul(++this.#position, 0x9e3779b1);
    this.#buckets[(hash >>> 20) % SKETCH_VALUES]! += hash < 0 ? -entry : entry;
    if (entry !== 0) this.#entries++;
  }

  #clear(): void {
    this.#buckets.fill(0);
    this.#position = this.#entries = 0;
  }
}
