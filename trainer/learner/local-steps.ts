import type { LocalWeights } from '../../peer/learner/local-weights.ts';
import { squares, type UnprunedIndices } from '../../src/kernels/float-vectors.ts';
import { MovingAverage } from '../../src/support/moving-average.ts';
import type { ModelCompressor } from '../compression/model/model-compressor.ts';
import type { Compute } from '../compute/compute.ts';
import type { Minibatches } from '../data/sampling/minibatches.ts';
import type { Optimizer } from '../optimizers/optimizer.ts';
import type { PolyakLimit } from './polyak-limit.ts';

export interface LocalStepsComponents {
  readonly model: Pick<Compute, 'layout' | 'gradient'>;
  readonly minibatches: Minibatches;
  readonly compressor: ModelCompressor;
  readonly optimizer: Optimizer;
  readonly limit: PolyakLimit;
  readonly local: LocalWeights;
}

export interface LocalStepsInit {
  readonly localSteps: number;
  /** Learning rate, including the contribution factor. */
  readonly rate: number;
  /** See `PolyakLimit.factor`. Undefined if the rate is not limited. */
  readonly share: number | undefined;
  /** Coefficient of the sparsity penalty on weight matrices. */
  readonly l1: number;
  /** Maximum gradient norm. Null disables clipping. */
  readonly clipNorm: number | null;
}

/** The weight of each step in the average clipping factor, and the average below which clipping sets the step length. */
const CLIP_SMOOTHING = 0.1;
const NORMALIZING_CLIP = 0.5;

/** The training loop of one round: draws a minibatch, computes the gradient and steps the optimizer, several times. */
export class LocalSteps {
  protected readonly components: LocalStepsComponents;
  readonly #gradient: Float32Array;
  protected readonly clip = new MovingAverage(CLIP_SMOOTHING);

  constructor(components: LocalStepsComponents) {
    this.components = components;
    this.#gradient = new Float32Array(components.local.layout.size);
  }

  /** Whether recent gradients were so far above `clipNorm` that clipping has in effect normalized them. */
  get isNormalizing(): boolean {
    return (this.clip.value ?? 1) < NORMALIZING_CLIP;
  }

  /** Runs the local steps and returns their mean loss. Overwrites `weights`, which serves as scratch space. */
  async run({ localSteps, rate, share, l1, clipNorm }: LocalStepsInit, weights: Float32Array): Promise<number> {
    const { model, minibatches, compressor, optimizer, local, limit } = this.components;
    const gradient = this.#gradient;
    const learning = compressor.trainable();
    let loss = 0;
    for (let step = 0; step < localSteps; step++) {
      this.writeWeights(weights);
      compressor.addNoise(weights);
      const stepLoss = await model.gradient(weights, minibatches.next(), gradient);
      loss += stepLoss;
      compressor.learn(weights, gradient);
      compressor.penalize(gradient, weights, l1);
      const clip = clipFactor(gradient, learning, clipNorm);
      this.clip.add(clip);
      local.correctGradient(gradient, clip);
      if (share !== undefined) limit.record(stepLoss, clip * squaredNorm(gradient, learning));
      const factor = share === undefined ? 1 : limit.factor(share);
      // Pruned weights are skipped, because their gradients never shrink and would dominate the residual.
      optimizer.step({ gradient, clip, weights, rate: factor * rate }, local.values, learning);
    }
    return loss / localSteps;
  }

  /** Writes the training weights to `into`: the local weights, pruned and quantized if enabled. */
  writeWeights(into: Float32Array): void {
    const { local, compressor } = this.components;
    compressor.compress(local.values, into);
  }
}

/**
 * Returns the factor that clips the Euclidean norm of a gradient's unpruned entries to `maxNorm`, or 1 if `maxNorm` is
 * null. Clipping keeps one outlier minibatch from undoing training (Pascanu, Mikolov and Bengio, "On the difficulty of
 * training recurrent neural networks", ICML 2013).
 */
export function clipFactor(gradient: Float32Array, kept: UnprunedIndices, maxNorm: number | null): number {
  return maxNorm === null ? 1 : clipFactorFor(squaredNorm(gradient, kept), maxNorm);
}

/** Like `clipFactor`, from the squared norm. */
export function clipFactorFor(squares: number, maxNorm: number | null): number {
  return maxNorm !== null && squares > maxNorm ** 2 ? maxNorm / Math.sqrt(squares) : 1;
}

function squaredNorm(gradient: Float32Array, kept: UnprunedIndices): number {
  return (kept ?? [null]).reduce((sum, places) => sum + squares(gradient, places), 0);
}
