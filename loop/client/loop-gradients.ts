import { byTensor } from '../../peer/sync/variates/factors.ts';
import { GradientCorrector } from '../../peer/sync/variates/gradient-corrector.ts';
import { sidesOf } from '../../protocols/variates/messages.ts';
import { concatenate } from '../../src/sum/tensor-layout.ts';
import { configError } from '../../src/support/errors.ts';
import { seededRandom } from '../../src/support/random.ts';
import type { Responses } from '../process/messages.ts';
import { arrayValues, type LoopTensor, sizeOf } from './loop-tensors.ts';
import { clearMomentum, type OptimizerLike } from './optimizer-state.ts';
import type { TensorTransfer } from './tensor-transfer.ts';
import { type TensorLike, upload, variableNamed } from './variable-values.ts';

type Gradient = (TensorLike & { dataSync(): Float32Array }) | null | undefined;
/** What a `tf.Optimizer` applies, by the names of the variables. */
type Gradients = Record<string, Gradient> | { name: string; tensor: Gradient }[];

/** The client's part of the control variates. Each tensor has its own corrector, since a step may train only some. */
export class LoopGradients {
  readonly #weights: () => readonly LoopTensor[];
  readonly #correctors: readonly GradientCorrector[];
  #hooked: OptimizerLike | undefined;
  #unhook = () => {};

  /** @param weights Lists the trainable tensors, in the order of the transfers. */
  constructor(weights: () => readonly LoopTensor[]) {
    this.#weights = weights;
    this.#correctors = weights().map((each, index) => new GradientCorrector(concatenate([each]), seededRandom(index)));
  }

  /** Corrects the gradients in place. Throws CONFIG_INVALID. */
  correct(gradients: Readonly<Record<string, Float32Array>>): void {
    const indices = new Map(this.#weights().map((each, index) => [each.name, { index, size: sizeOf(each) }]));
    for (const [name, gradient] of Object.entries(gradients)) {
      const found = indices.get(name);
      if (!(gradient instanceof Float32Array) || found?.size !== gradient.length) {
        const hint = 'pass a Float32Array with the name and the size of a trainable tensor';
        throw configError(`gradients.${name}`, 'matches no tensor', hint);
      }
      this.#correctors[found.index]!.correct(gradient, 1);
    }
  }

  /** Corrects all gradients that this optimizer applies from now on, and no longer those of the previous one. */
  hook(optimizer: OptimizerLike | undefined): void {
    if (optimizer === this.#hooked) return;
    this.#unhook();
    this.#hooked = optimizer;
    const apply = optimizer?.applyGradients;
    if (optimizer === undefined || apply === undefined) return;
    optimizer.applyGradients = (gradients: Gradients) => {
      using created = new DisposableStack();
      const isCorrecting = this.#correctors.some(isActive);
      apply.call(optimizer, (isCorrecting ? this.#corrected(gradients, created) : gradients) as never);
    };
    this.#unhook = () => {
      optimizer.applyGradients = apply;
      this.#unhook = () => {};
    };
  }

  /** Carries out the orders of a sync. */
  async follow({ discarded, variates }: Responses['sync'], transfer: TensorTransfer): Promise<void> {
    const { correction, announce, size } = variates;
    if (discarded) {
      for (const corrector of this.#correctors) corrector.reset();
      await clearMomentum(this.#hooked);
    }
    if (correction !== undefined) {
      const factors = { ranks: correction, values: new Float32Array(size) };
      await transfer.download('variates', [arrayValues(factors.values)]);
      for (const [index, values] of byTensor(factors, sidesOf(concatenate(this.#weights()))).entries())
        this.#correctors[index]!.setCorrection({ ranks: [correction[index]!], values });
    }
    if (announce === undefined) return;
    const factors = this.#correctors.map((each, index) => arrayValues(each.factorize([announce[index]!]).values));
    await transfer.upload('variates', factors, 0, announce);
  }

  #corrected(gradients: Gradients, created: DisposableStack): Gradients {
    const correctors = new Map(this.#weights().map(({ storage }, index) => [storage, this.#correctors[index]!]));
    const given = Array.isArray(gradients)
      ? gradients
      : Object.entries(gradients).map(([name, tensor]) => ({ name, tensor }));
    const corrected = given.map(({ name, tensor }) => {
      const corrector = correctors.get(variableNamed(name));
      if (!tensor || corrector === undefined || !isActive(corrector)) return { name, tensor };
      const values = tensor.dataSync().slice();
      corrector.correct(values, 1);
      return { name, tensor: created.adopt(upload(values, tensor.shape), (each) => each.dispose()) as Gradient };
    });
    return Array.isArray(gradients) ? corrected : Object.fromEntries(corrected.map((each) => [each.name, each.tensor]));
  }
}

function isActive({ isTracking, correction }: GradientCorrector): boolean {
  return isTracking || correction !== null;
}
