import { concatenate, type Placed, type TensorLayout } from '../sum/tensor-layout.ts';

/**
 * What a variable does in its layer. Kernels are pruned and penalized, kernels and embeddings decay. A statistic is not learned but
 * measured over samples, by each peer for itself.
 */
export type Role = 'kernel' | 'embedding' | 'bias' | 'gain' | 'statistic' | 'other';

/** What a variable's entries are at the start of a run: normal draws, all equal to the mean where `deviation` is 0. */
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
  /** Keeps the value that it starts with. */
  readonly frozen?: true;
  /** So many kernels lie in it, side by side in its last dimension; one where left out. */
  readonly kernels?: number;
}

/** Whether gradients change it. */
export function learns({ role, frozen }: Pick<VariableSpec, 'role' | 'frozen'>): boolean {
  return frozen !== true && role !== 'statistic';
}

/** A model's variable and its position in the flat parameter vector. */
export type TensorSlot = Placed<VariableSpec>;

/** A model as one flat vector. */
export type Layout = TensorLayout<VariableSpec>;

export const layoutOf: (variables: readonly VariableSpec[]) => Layout = concatenate;

/** The tensors that learn, one behind the other: all that a swarm sums and sends. The layout itself where it has no others. */
export function learningPart(layout: Layout): Layout {
  return layout.tensors.every(learns) ? layout : layoutOf(layout.tensors.filter(learns));
}
