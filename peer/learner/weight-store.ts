import type { Range } from '../../src/sum/delta.ts';
import type { EntrySums } from '../accumulator/update-queue.ts';

/** Changes to a learner's weights. The entries ascend, and are added after the range has been replaced. */
export interface WeightChanges {
  readonly replaced: { readonly offset: number; readonly values: Float32Array } | null;
  readonly added: readonly EntrySums[];
}

/** Every `stride`th row of the matrix in a range, from its first on. */
export interface RowSample extends Range {
  readonly columns: number;
  readonly stride: number;
}

export interface StoredWeights {
  readonly values: Float32Array;
  readonly momentum: readonly Float32Array[];
  /** The `relativeStep` since the last change. */
  readonly stepSize: number;
}

type Awaitable<T> = T | Promise<T>;

/** Where a learner's weights and optimizer state live under the default exchange. Reads return copies. */
export interface WeightStore {
  /** The first change replaces all weights. */
  change(changes: WeightChanges): Awaitable<void>;
  /** Reads a range of the weights, if any, and samples of `Learner.orthogonalizedMomentum`. */
  read(range: Range | null, momentumRows: readonly RowSample[], into?: Float32Array): Awaitable<StoredWeights>;
  /** See `Learner.optimizerState`. */
  readState(): Awaitable<Float32Array[]>;
  restoreState(fill: (vectors: readonly Float32Array[]) => void): Awaitable<void>;
  /** A store that applies control variates itself has these two. See `GradientCorrector`. */
  readMeanGradient?(): Promise<Float32Array | null>;
  setCorrection?(correction: Float32Array | null): Promise<void>;
}
