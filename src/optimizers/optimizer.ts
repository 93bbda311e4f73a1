import type { Kept } from '../compute/vectors.ts';
import type { Layout, Role } from '../models/layout.ts';
import type { Delta } from '../sum/delta.ts';

/** What an optimizer makes a step of. */
export interface StepInput {
  /** May be written over. */
  readonly gradient: Float32Array;
  /** The gradient counts so many times: less than once where it is longer than `training.clipNorm`. */
  readonly clip: number;
  /** Where the gradient was taken. */
  readonly weights: Float32Array;
  /** Learning rate, contribution factor included. */
  readonly rate: number;
}

/** Turns gradients into steps. Nothing of it is sent: peers learn of a step by what it left in `residual`. */
export interface Optimizer {
  /**
   * Adds one step to `into`, against the gradient.
   *
   * @param kept the entries that learn; the others were told to `rest`, and stay as they are
   */
  step(input: StepInput, into: Float32Array, kept: Kept): void;
  /** The step taken last, as it was subtracted; 0 where nothing learns. */
  readonly latest: Float32Array;
  /** After a sparse publication: SGD must not push what was sent the same way again (docs/algorithm.md, Steps). */
  published(delta: Delta): void;
  /** Forgets the entries whose `mask` is 0: they are pruned. */
  rest(mask: Uint8Array): void;
  /** Forgets everything. */
  reset(): void;
  /**
   * All that a later process needs to go on, in vectors whose lengths never change. A checkpoint holds them one after the
   * other, and they are written over when it is restored.
   */
  readonly state: readonly Float32Array[];
}

/** What the manifest's `training` says to an optimizer. */
export interface OptimizerSettings {
  readonly momentum: number;
  /** Left out: nothing decays. */
  readonly weightDecay?: number | undefined;
  /** Left out: the optimizer's own. */
  readonly beta2?: number | undefined;
}

export type CreateOptimizer = (layout: Layout, settings: OptimizerSettings) => Optimizer;

/** Whether weight decay acts on tensors of this role. Biases and gains are few, and have no reason to be small. */
export function decays(role: Role): boolean {
  return role === 'kernel' || role === 'embedding';
}
