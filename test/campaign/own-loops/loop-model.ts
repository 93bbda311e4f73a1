import type { Random } from '../../../src/support/random.ts';
import type { LoopInit } from '../../support/simulated-loops.ts';
import { Classifier } from './classifier.ts';

/** The entries in a row of the embedding table, and the value that training gives them. */
const ROW = 16;
const ROW_TARGET = 0.3;
const MAX_SHARDS = 6;

/**
 * Where the classifier's weights lie in a model. They are all of a `dense` one, and scattered over a tensor that is
 * mostly `unused`. Otherwise they are a head on a `frozen` body, or on a `sparse` table whose rows only one peer sees.
 */
export interface ModelShape {
  readonly kind: 'dense' | 'unused' | 'frozen' | 'sparse';
  readonly size: number;
  readonly classifierSize: number;
}

/** The model that the loops of a campaign train. */
export class LoopModel {
  readonly init: Pick<LoopInit, 'size' | 'headSize'>;
  readonly #shape: ModelShape;
  readonly #classifier: Classifier;
  readonly #positions: readonly number[];

  constructor(shape: ModelShape) {
    const { kind, size, classifierSize } = shape;
    const hasHead = kind === 'frozen' || kind === 'sparse';
    const positionOf = (index: number) =>
      hasHead ? size - classifierSize + index : index * Math.floor(size / classifierSize);
    this.init = { size, ...(hasHead && { headSize: classifierSize }) };
    this.#shape = shape;
    this.#classifier = new Classifier(classifierSize);
    this.#positions = Array.from({ length: classifierSize }, (_, index) => positionOf(index));
  }

  accuracy(weights: Float32Array): number {
    return this.#classifier.accuracy(this.#classifierOf(weights));
  }

  /** Returns the gradient of the classifier, after `correct` has changed that of the model. See `Classifier.gradient`. */
  gradient(
    weights: Float32Array,
    { random, scale, skewedShard }: { random: Random; scale: number; skewedShard: number | null },
    correct: (gradient: Float32Array) => void,
  ): Float32Array {
    const whole = new Float32Array(weights.length);
    const own = this.#classifier.gradient(this.#classifierOf(weights), random, scale, skewedShard);
    for (const [index, position] of this.#positions.entries()) whole[position] = own[index]!;
    correct(whole);
    return this.#classifierOf(whole);
  }

  /** Lets `update` change the weights of the classifier. In a sparse model, it also trains the shard's next row. */
  step(weights: Float32Array, shard: number, step: number, update: (classifier: Float32Array) => void): void {
    const classifier = this.#classifierOf(weights);
    update(classifier);
    for (const [index, position] of this.#positions.entries()) weights[position] = classifier[index]!;
    const rows = this.#rowsOf(shard);
    const row = rows[(37 * step) % rows.length];
    for (let at = row ?? 0; row !== undefined && at < row + ROW; at++)
      weights[at]! += 0.1 * (ROW_TARGET - weights[at]!);
  }

  /** Returns the mean distance of a shard's rows from their target, or 0 if the model has no table. */
  rowError(weights: Float32Array, shard: number): number {
    const entries = this.#rowsOf(shard).flatMap((row) => [...weights.subarray(row, row + ROW)]);
    return entries.reduce((sum, value) => sum + Math.abs(value - ROW_TARGET), 0) / Math.max(1, entries.length);
  }

  #classifierOf(weights: Float32Array): Float32Array {
    return Float32Array.from(this.#positions, (position) => weights[position]!);
  }

  /** Returns the offsets of the rows that only this shard trains. */
  #rowsOf(shard: number): number[] {
    const { kind, size, classifierSize } = this.#shape;
    const count = kind === 'sparse' ? Math.floor((size - classifierSize) / ROW / MAX_SHARDS) : 0;
    return Array.from({ length: count }, (_, index) => ROW * (index * MAX_SHARDS + shard));
  }
}
