/** Evaluates a fixed set of minibatches at the given weights and returns one loss per minibatch. */
export type BatchLosses = (weights: Float32Array) => Promise<number[]>;

/** Measures the loss at arbitrary weights. No method may affect the training order, or read the test split. */
export interface LossProbe {
  /** Returns a few reference minibatches that stand for all peers' data. */
  validation(): BatchLosses;
  /** Draws a few minibatches from this peer's shard. */
  shard(): BatchLosses;
  /** Draws many small minibatches from this peer's shard, enough for a significance test. */
  trials(): BatchLosses;
}

/** Returns the mean loss without the worst batch, so that a single outlier cannot decide the result. */
export function typicalLoss(losses: readonly number[]): number {
  // A typed array sorts NaN last.
  const kept = Float64Array.from(losses)
    .sort()
    .subarray(0, Math.max(1, losses.length - 1));
  return kept.reduce((sum, each) => sum + each, 0) / kept.length;
}
