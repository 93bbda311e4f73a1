import type { ReplicaCompressor } from '../../src/compression/model/replica-compressor.ts';
import type { Compute } from '../../src/compute/compute.ts';
import type { Kept } from '../../src/compute/vectors.ts';
import { squares } from '../../src/compute/vectors.ts';
import type { Minibatches } from '../../src/data/minibatches.ts';
import type { Optimizer } from '../../src/optimizers/optimizer.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { type Lookahead, weightsAhead } from '../replica/lookahead.ts';
import type { Replica } from '../replica/replica.ts';

export interface LocalStepsComponents {
  readonly model: Pick<Compute, 'layout' | 'gradient'>;
  readonly minibatches: Minibatches;
  readonly replica: Replica;
  readonly compressor: ReplicaCompressor;
  readonly optimizer: Optimizer;
  readonly lookahead: Lookahead;
}

export interface LocalStepsInit {
  readonly localSteps: number;
  /** Learning rate, contribution factor included. */
  readonly rate: number;
  /** Factor of what pulls kernels to zero. */
  readonly l1: number;
  /** Greatest norm of a gradient; null clips nothing. */
  readonly clipNorm: number | null;
}

/** What a peer does between two publications: minibatch, gradient and step, and again (docs/algorithm.md, Steps). */
export class LocalSteps {
  readonly #components: LocalStepsComponents;
  readonly #latent: Float32Array;
  readonly #gradient: Float32Array;

  constructor(components: LocalStepsComponents) {
    this.#components = components;
    this.#latent = new Float32Array(components.replica.size);
    this.#gradient = new Float32Array(components.replica.size);
  }

  /** Returns the mean loss. `weights` is written over. */
  async take({ localSteps, rate, l1, clipNorm }: LocalStepsInit, weights: Float32Array): Promise<number> {
    const { model, minibatches, replica, compressor, optimizer, lookahead } = this.#components;
    const gradient = this.#gradient;
    const learning = compressor.learning();
    let loss = 0;
    for (let step = 0; step < localSteps; step++) {
      this.writeWeights(weights);
      compressor.disturb(weights);
      loss += await model.gradient(weights, minibatches.next(), gradient);
      compressor.learn(weights, gradient);
      compressor.penalize(gradient, weights, l1);
      const clip = clipFactor(gradient, learning, clipNorm);
      replica.learn(optimizer, { gradient, clip, weights, rate }, learning);
      lookahead.learned(optimizer.latest);
    }
    return loss / localSteps;
  }

  /** After a publication has left `residual`; `isSparse` where most of its partition stays behind. */
  async published(delta: Delta, isSparse: boolean): Promise<void> {
    const { optimizer, lookahead } = this.#components;
    if (isSparse && lookahead.masksMomentum) optimizer.published(delta);
  }

  /** Writes the weights to train on over `into`: S and what lies ahead of it, as small as this peer keeps its replica. */
  writeWeights(into: Float32Array): void {
    const { replica, compressor, lookahead } = this.#components;
    weightsAhead(replica, lookahead, this.#latent, compressor.kept());
    compressor.compress(this.#latent, into);
  }
}

/**
 * What a gradient is to be multiplied with so that its Euclidean norm, over the entries that learn, is `maxNorm` at the
 * most: one odd minibatch at a high rate must not undo what was learned (Pascanu, Mikolov, Bengio, On the difficulty of
 * training recurrent neural networks, ICML 2013). Null clips nothing.
 */
export function clipFactor(gradient: Float32Array, kept: Kept, maxNorm: number | null): number {
  if (maxNorm === null) return 1;
  const sum = (kept ?? [null]).reduce((sum, places) => sum + squares(gradient, places), 0);
  return sum > maxNorm ** 2 ? maxNorm / Math.sqrt(sum) : 1;
}
