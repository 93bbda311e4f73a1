import type { StepScaling } from '../../../peer/accumulator/step-scaling.ts';
import { type Random, seededRandom } from '../../../src/support/random.ts';

const BATCH = 32;
const TEST_SAMPLES = 2_000;
/** The classes overlap, so that accuracy ends near 75% and shows any harm to the model. */
const SEPARATION = 2.6;
const RATES = { linear: 0.03, adaptive: 0.05 };
/** This fraction of a skewed shard is its own class, and the rest is mixed. */
const SKEW = 0.6;
const MOMENTUM = 0.8;
const BETA2 = 0.99;

/** Softmax regression on Gaussian clusters, with one weight per class and feature. */
export class Classifier {
  readonly #classes = 4;
  readonly #features: number;
  readonly #centers: Float32Array;

  constructor(size: number) {
    const random = seededRandom('centers');
    this.#features = size / this.#classes;
    this.#centers = Float32Array.from(
      { length: size },
      () => (SEPARATION * random.normal()) / Math.sqrt(2 * this.#features),
    );
  }

  accuracy(weights: Float32Array): number {
    const random = seededRandom('test');
    let correct = 0;
    for (let k = 0; k < TEST_SAMPLES; k++) {
      const { input, label } = this.#draw(random);
      const logits = this.#logits(weights, input);
      if (logits.indexOf(Math.max(...logits)) === label) correct++;
    }
    return correct / TEST_SAMPLES;
  }

  /** Returns the gradient on a new minibatch, whose inputs are multiplied by `scale`. */
  gradient(weights: Float32Array, random: Random, scale: number, skewedShard: number | null): Float32Array {
    const gradient = new Float32Array(weights.length);
    for (let k = 0; k < BATCH; k++) {
      const { input, label } = this.#draw(random, scale, skewedShard);
      const logits = this.#logits(weights, input);
      const odds = logits.map((logit) => Math.exp(logit - Math.max(...logits)));
      const total = odds.reduce((sum, each) => sum + each);
      for (let row = 0; row < this.#classes; row++) {
        const error = odds[row]! / total - Number(row === label);
        for (let i = 0; i < input.length; i++) gradient[row * input.length + i]! += (error * input[i]!) / BATCH;
      }
    }
    return gradient;
  }

  #draw(random: Random, scale = 1, skewedShard: number | null = null): { input: number[]; label: number } {
    const isOwn = skewedShard !== null && random.uniform() < SKEW;
    const label = isOwn ? skewedShard % this.#classes : random.below(this.#classes);
    const input: number[] = [];
    for (let i = 0; i < this.#features; i++)
      input.push(scale * (this.#centers[label * this.#features + i]! + random.normal()));
    return { label, input };
  }

  #logits(weights: Float32Array, input: readonly number[]): number[] {
    const logits: number[] = [];
    for (let row = 0; row < this.#classes; row++) {
      let sum = 0;
      for (let i = 0; i < input.length; i++) sum += input[i]! * weights[row * input.length + i]!;
      logits.push(sum);
    }
    return logits;
  }
}

/** SGD with momentum, or Adam. */
export class LoopOptimizer {
  readonly #kind: StepScaling;
  readonly #momentum: Float64Array;
  readonly #squares: Float64Array;
  #steps = 0;

  constructor(kind: StepScaling, size: number) {
    this.#kind = kind;
    this.#momentum = new Float64Array(size);
    this.#squares = new Float64Array(size);
  }

  /** @param factor Multiplies the learning rate. */
  step(weights: Float32Array, gradient: Float32Array, factor: number): void {
    const correction = 1 - BETA2 ** ++this.#steps;
    for (const [i, entry] of gradient.entries()) {
      this.#momentum[i] = MOMENTUM * this.#momentum[i]! + entry;
      this.#squares[i] = BETA2 * this.#squares[i]! + (1 - BETA2) * entry ** 2;
      const scale = this.#kind === 'linear' ? 1 : (1 - MOMENTUM) / (Math.sqrt(this.#squares[i]! / correction) + 1e-8);
      weights[i]! -= RATES[this.#kind] * factor * scale * this.#momentum[i]!;
    }
  }

  clearMomentum(): void {
    this.#momentum.fill(0);
  }
}
