import type { Choice } from './allocation.ts';

/** The problem of choosing a compression for each tensor, within an allowed drop in score. */
export interface BudgetProblem {
  /** The candidates for each tensor. The first is the unchanged tensor, with zero loss. */
  readonly tensors: readonly (readonly Choice[])[];
  /** The allowed drop in the model's score. */
  readonly allowed: number;
  /** The initial bound on the sum of per-tensor losses. It can exceed `allowed` because that sum may overestimate. */
  readonly initialBound: number;
  /** Evaluates the model with the given choices and returns its drop in score. */
  readonly lossWith: (places: readonly number[]) => Promise<number>;
  /** The maximum number of trials for an open-ended search. */
  readonly trials: number;
}

/** A search strategy that minimizes the file size while keeping the drop in score within the limit. */
export interface BudgetSearch {
  readonly name: string;
  /** Returns the index of the chosen candidate for each tensor. All indices are 0 if nothing can be saved. */
  search(problem: BudgetProblem): Promise<readonly number[]>;
}

export function bytesOf({ tensors }: BudgetProblem, places: readonly number[]): number {
  return tensors.reduce((sum, choices, index) => sum + choices[places[index]!]!.bytes, 0);
}
