import type { Layout, Role } from '../../src/config/variable-layout.ts';
import type { UnprunedIndices } from '../../src/kernels/float-vectors.ts';
import type { Delta } from '../../src/sum/delta.ts';

/** The inputs to one optimizer step. */
export interface StepInput {
  /** The optimizer may overwrite this array. */
  readonly gradient: Float32Array;
  /** The gradient clipping factor: below 1 if the gradient norm exceeds `training.clipNorm`, otherwise 1. */
  readonly clip: number;
  /** The weights at which the gradient was computed. */
  readonly weights: Float32Array;
  /** The learning rate, already multiplied by the contribution factor. */
  readonly rate: number;
}

/**
 * Converts gradients to weight updates. Optimizer state is local: peers receive only what a step adds to the residual.
 */
export interface Optimizer {
  /**
   * Applies one descent step to `into`.
   *
   * @param kept the trainable entries; all others must have been passed to `clearPruned` and are left unchanged
   */
  step(input: StepInput, into: Float32Array, kept: UnprunedIndices): void;
  /** Called after a sparse update is published, so that SGD can clear the momentum of the entries that were sent. */
  published(delta: Delta): void;
  /** Clears the state of pruned entries, whose `mask` is 0. */
  clearPruned(mask: Uint8Array): void;
  /** See `Learner.orthogonalizedMomentum`. */
  readonly orthogonalizedMomentum?: Float32Array;
  /** Clears all state. */
  reset(): void;
  /** The optimizer state, as fixed-length vectors. A checkpoint stores them in order and restores them in place. */
  readonly state: readonly Float32Array[];
}

/** The optimizer's settings, from the manifest's `training` section. */
export interface OptimizerSettings {
  readonly momentum: number;
  /** Defaults to 0. */
  readonly weightDecay?: number | undefined;
  /** Defaults to `DEFAULT_BETA2`. Used by AdamW and Muon. */
  readonly beta2?: number | undefined;
}

export type CreateOptimizer = (layout: Layout, settings: OptimizerSettings) => Optimizer;

/** Returns whether weight decay applies to tensors with this role. Biases and normalization gains are exempt. */
export function decays(role: Role): boolean {
  return role === 'kernel' || role === 'embedding';
}
