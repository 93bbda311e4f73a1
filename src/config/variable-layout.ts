import { concatenate, type Placed, type TensorLayout } from '../sum/tensor-layout.ts';

/**
 * The role of a variable in its layer. A `kernel` (weight matrix) is pruned and L1-penalized. Weight decay applies to
 * `kernel` and `embedding`. A `statistic` is not trained: each peer computes it from samples.
 */
export type Role = 'kernel' | 'embedding' | 'bias' | 'gain' | 'statistic' | 'other';

/** The normal distribution of a variable's initial values. If `deviation` is 0, they all equal `mean`. */
export interface Initializer {
  readonly mean: number;
  readonly deviation: number;
}

export const zeros: Initializer = { mean: 0, deviation: 0 };

/** One tensor of a model. */
export interface VariableSpec {
  readonly name: string;
  readonly shape: readonly number[];
  readonly role: Role;
  readonly initializer: Initializer;
  /** Set if the variable keeps its initial value. */
  readonly frozen?: true;
  /** Number of weight matrices concatenated along the last axis, such as 3 for attention's QKV. Defaults to 1. */
  readonly kernels?: number;
}

/** Returns whether a variable is updated by gradients. */
export function isTrainable({ role, frozen }: Pick<VariableSpec, 'role' | 'frozen'>): boolean {
  return frozen !== true && role !== 'statistic';
}

/** Whether a tensor is a statistic of a batch norm that is not frozen, and so is measured on the data. */
export function isMeasured({ role, frozen }: Pick<TensorSlot, 'role' | 'frozen'>): boolean {
  return frozen !== true && role === 'statistic';
}

/** Whether a model normalizes with the statistics of each batch. */
export function usesBatchStatistics({ tensors }: Layout): boolean {
  return tensors.some(isMeasured);
}

/** A model's variable and its position in the flat parameter vector. */
export type TensorSlot = Placed<VariableSpec>;

/** The layout of a model's variables in one flat vector. */
export type Layout = TensorLayout<VariableSpec>;

export const layoutOf: (variables: readonly VariableSpec[]) => Layout = concatenate;

/** Returns the layout of only the trainable tensors, which peers exchange. Returns `layout` itself if all train. */
export function trainableLayout(layout: Layout): Layout {
  return layout.tensors.every(isTrainable) ? layout : layoutOf(layout.tensors.filter(isTrainable));
}
