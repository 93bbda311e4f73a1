import type { Tensor } from '@tensorflow/tfjs-core';
import * as core from '@tensorflow/tfjs-core';

type Tape = NonNullable<ReturnType<typeof core.engine>['state']['activeTape']>;

/**
 * Sums gradients over backward passes, as `.grad` does in PyTorch. Use it inside `tidy`, which owns the sums.
 *
 * `valueAndGrads` of TensorFlow.js holds every activation and intermediate gradient until its backward pass has ended.
 * This one frees those of each operation as soon as it has passed it.
 */
export class GradientAccumulator {
  readonly #variables: readonly Tensor[];
  /** By the ID of a tensor. Between passes, only variables have one. */
  readonly #gradients = new Map<number, Tensor>();

  constructor(variables: readonly Tensor[]) {
    this.#variables = variables;
  }

  /** One for each variable. */
  get gradients(): Tensor[] {
    return this.#variables.map((variable) => this.#gradients.get(variable.id) ?? core.zerosLike(variable));
  }

  /** Adds the gradients of `weight * lossOf()`, and returns the loss without its weight. */
  backward(lossOf: () => Tensor, weight: number): Tensor {
    const tape: Tape = [];
    try {
      const loss = record(tape, lossOf);
      const dependent = dependentsOf(this.#variables, tape);
      this.#gradients.set(loss.id, core.scalar(weight));
      while (tape.length > 0) {
        this.#propagate(tape.at(-1)!, dependent);
        core.dispose(tape.pop()!.saved);
      }
      return loss;
    } finally {
      for (const { saved } of tape) core.dispose(saved);
    }
  }

  /** Passes the gradients of an operation's outputs on to its inputs. */
  #propagate({ inputs, outputs, gradient, kernelName }: Tape[number], dependent: ReadonlySet<number>): void {
    const incoming = outputs.map(({ id }) => this.#gradients.get(id));
    const needed = Object.entries(inputs).filter(([, input]) => dependent.has(input?.id));
    if (needed.length > 0 && incoming.some((each) => each !== undefined)) {
      if (gradient === undefined) throw new Error(`${kernelName} has no gradient`);
      const outgoing = core.tidy(() => {
        const byInput = gradient(incoming as Tensor[]);
        // Several inputs may get the same tensor, and each is freed on its own.
        return needed.map(([name]) => core.clone(byInput[name]!()));
      });
      for (const [k, [, { id }]] of needed.entries()) this.#add(id, outgoing[k]!);
    }
    for (const { id } of outputs) {
      this.#gradients.get(id)?.dispose();
      this.#gradients.delete(id);
    }
  }

  #add(id: number, gradient: Tensor): void {
    const sum = this.#gradients.get(id);
    this.#gradients.set(id, sum === undefined ? gradient : core.add(sum, gradient));
    if (sum !== undefined) core.dispose([sum, gradient]);
  }
}

/** Runs a forward pass, of which only the result and the tape's saved tensors remain. */
function record(tape: Tape, forward: () => Tensor): Tensor {
  const { state } = core.engine();
  const { activeTape, gradientDepth } = state;
  Object.assign(state, { activeTape: tape, gradientDepth: 1 });
  try {
    return core.tidy(forward);
  } finally {
    Object.assign(state, { activeTape, gradientDepth });
  }
}

/** Returns the IDs of the variables and of all tensors that are computed from them. */
function dependentsOf(variables: readonly Tensor[], tape: Tape): Set<number> {
  const ids = new Set(variables.map(({ id }) => id));
  for (const { inputs, outputs } of tape)
    if (Object.values(inputs).some((input) => ids.has(input?.id))) for (const { id } of outputs) ids.add(id);
  return ids;
}
