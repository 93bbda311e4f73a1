/** Evaluates a fixed set of minibatches at the given weights and returns one loss per minibatch. */
export type BatchLosses = (weights: Float32Array) => Promise<number[]>;

/** Measures the loss at arbitrary weights. Each method draws new minibatches without affecting the training order. */
export interface LossProbe {
  /** Draws a few minibatches of held-out samples. */
  validation(): BatchLosses;
  /** Draws a few minibatches from this peer's shard. */
  shard(): BatchLosses;
  /** Draws many small minibatches from this peer's shard, enough for a significance test. */
  trials(): BatchLosses;
}
