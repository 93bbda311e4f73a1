/** The public interfaces of a strategy, a pruner and a quantizer. Each works on plain arrays, one tensor at a time. */
import type { Random } from '../support/random.ts';
import type { DeclaredParameters } from './parameters.ts';

/** Describes the tensor that a method is called for. */
export interface TensorContext<Parameter extends string = string> {
  /** The tensor's name in the model, such as `dense_1/kernel`. */
  readonly name: string;
  readonly shape: readonly number[];
  /** The values of the method's parameters in this run. */
  readonly parameters: Readonly<Record<Parameter, number>>;
  /** A generator that is seeded by the run's seed and the tensor. */
  readonly random: Random;
}

export interface StatefulContext<Parameter extends string = string, State = unknown> extends TensorContext<Parameter> {
  /** What `createState` has returned for this tensor on this peer. */
  readonly state: State;
}

export interface StrategyContext<Parameter extends string = string, State = unknown>
  extends StatefulContext<Parameter, State> {
  /** The index in the tensor of the array's first entry. It is 0 unless a partition begins inside the tensor. */
  readonly offset: number;
  /** The number of earlier calls of this function for these entries. */
  readonly round: number;
  /** The number of peers that the run is planned for. */
  readonly peers: number;
}

/** Some entries of a tensor, in any order. */
export interface SparseUpdate {
  readonly indices: ArrayLike<number>;
  /** One value per index. Defaults to the residual's values there. */
  readonly values?: ArrayLike<number> | undefined;
}

export interface MethodDefinition<Parameter extends string = string> {
  /** Lowercase letters, digits and dashes. */
  readonly name: string;
  /** The parameters that `--set` can change. Each has a default, and optionally a range. */
  readonly parameters?: DeclaredParameters<Parameter>;
}

export interface StatefulDefinition<Parameter extends string = string, State = unknown>
  extends MethodDefinition<Parameter> {
  /** Returns the state of a tensor with `size` entries on one peer. Checkpoints include it, so it must be plain data. */
  createState?(size: number, context: TensorContext<Parameter>): State;
}

export interface StrategyDefinition<Parameter extends string = string, State = unknown>
  extends StatefulDefinition<Parameter, State> {
  /** The default of `exchange.localSteps`: optimizer steps per round. Defaults to 1. */
  readonly localSteps?: number;
  /** The default of `exchange.partitions`. Each round sends one of that many slices of the model. Defaults to 1. */
  readonly partitions?: number;
  /** Whether peers wait for each other after each round. Defaults to whether there is an outer optimizer. */
  readonly synchronous?: boolean;
  /**
   * Whether the residual keeps what `compress` has not sent. A number from 0 to 1 keeps that fraction after each round.
   * Defaults to true.
   */
  readonly errorFeedback?: boolean | number;
  /**
   * Returns what to send of a tensor: a value for every entry, some entries, or null for nothing. The difference stays
   * in the residual, as far as `errorFeedback` allows. By default, the whole residual is sent.
   *
   * @param residual A copy of this peer's unsent weight changes, which the function may modify.
   */
  compress?(
    residual: Float32Array,
    context: StrategyContext<Parameter, State>,
  ): ArrayLike<number> | SparseUpdate | null;
  /**
   * Returns the step to add to the shared weights. Every peer calls it with the same update and the same `random`, and
   * has to get the same result.
   *
   * @param update The peers' average weight change, which is the negated pseudo-gradient. The function may modify it.
   */
  outerOptimizer?(update: Float32Array, context: StrategyContext<Parameter, State>): ArrayLike<number>;
}

export interface PrunerDefinition<Parameter extends string = string, State = unknown>
  extends StatefulDefinition<Parameter, State> {
  /** `global`, the default, ranks the weights of all tensors together. `tensor` gives each tensor the same density. */
  readonly scope?: 'global' | 'tensor';
  /** Called after each backward pass. It must not modify or keep the arrays. */
  update?(weights: Float32Array, gradient: Float32Array, context: StatefulContext<Parameter, State>): void;
  /**
   * Returns a score for each weight, which may be negative. The lowest scores are pruned.
   *
   * @param weights A copy of the unpruned weights, which the function may modify.
   */
  score(weights: Float32Array, context: StatefulContext<Parameter, State>): ArrayLike<number>;
}

export interface QuantizerDefinition<Parameter extends string = string> extends MethodDefinition<Parameter> {
  /**
   * Returns at most `levels` values, in any order. Each weight is rounded to the nearest one.
   *
   * @param weights A copy of the tensor's weights that have not been pruned.
   */
  codebook(weights: Float32Array, levels: number, context: TensorContext<Parameter>): ArrayLike<number>;
}

export interface MethodDefinitions {
  readonly strategy: StrategyDefinition;
  readonly pruner: PrunerDefinition;
  readonly quantizer: QuantizerDefinition;
}
export type MethodKind = keyof MethodDefinitions;

/** The scenario field that selects each kind of method. */
export const METHOD_FIELDS = {
  strategy: 'exchange.strategy',
  pruner: 'compression.pruner',
  quantizer: 'compression.quantizer',
} as const;
