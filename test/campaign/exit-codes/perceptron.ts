import { seededRandom } from '../../../src/support/random.ts';
import { FEATURES, HIDDEN, type Sample } from './site-data.ts';

const MEAN_MOMENTUM = 0.8;

/** A network with one hidden layer, behind a buffer that holds the running mean of its inputs. */
export class Perceptron {
  /** The tensors in the order of a flat vector of parameters. */
  readonly tensors: readonly { readonly name: string; readonly shape: number[]; readonly offset: number }[];
  readonly size: number;
  readonly #classes: number;

  constructor(classes: number) {
    this.#classes = classes;
    this.size = FEATURES + HIDDEN * (FEATURES + classes);
    this.tensors = [
      { name: 'moving_mean', shape: [FEATURES], offset: 0 },
      { name: 'kernel', shape: [FEATURES, HIDDEN], offset: FEATURES },
      { name: 'head', shape: [HIDDEN, classes], offset: FEATURES + FEATURES * HIDDEN },
    ];
  }

  initial(): Float32Array {
    const random = seededRandom('perceptron');
    return Float32Array.from({ length: this.size }, (_, at) => (at < FEATURES ? 0 : 0.1 * random.normal()));
  }

  logits(parameters: Float32Array, samples: readonly Sample[]): Float32Array {
    const [mean] = this.split(parameters);
    return Float32Array.from(samples.flatMap(({ input }) => this.#forward(parameters, mean!, input).logits));
  }

  /** Takes a step of SGD in place. As in batch norm, training uses the mean of the batch and updates the running one. */
  step(parameters: Float32Array, batch: readonly Sample[], rate: number): void {
    const [running, kernel, head] = this.split(parameters) as [Float32Array, Float32Array, Float32Array];
    const classes = this.#classes;
    // One scalar for all features, because the mean of each would reveal the classes of a small batch.
    const total = batch.reduce((sum, { input }) => sum + input.reduce((part, value) => part + value), 0);
    const mean = new Float32Array(FEATURES).fill(total / (batch.length * FEATURES));
    for (let i = 0; i < FEATURES; i++) running[i] = MEAN_MOMENTUM * running[i]! + (1 - MEAN_MOMENTUM) * mean[i]!;
    const passes = batch.map(({ input, label }) => ({ label, ...this.#forward(parameters, mean, input) }));
    for (const { label, centered, hidden, logits } of passes) {
      const odds = logits.map((logit) => Math.exp(logit - Math.max(...logits)));
      const sum = odds.reduce((part, each) => part + each);
      const steps = odds.map((each, k) => (rate * (each / sum - Number(k === label))) / batch.length);
      for (let j = 0; j < HIDDEN; j++) {
        if (hidden[j] === 0) continue;
        let back = 0;
        for (let k = 0; k < classes; k++) {
          back += steps[k]! * head[j * classes + k]!;
          head[j * classes + k]! -= steps[k]! * hidden[j]!;
        }
        for (let i = 0; i < FEATURES; i++) kernel[i * HIDDEN + j]! -= back * centered[i]!;
      }
    }
  }

  /** Returns a view of each tensor. */
  split(parameters: Float32Array): Float32Array[] {
    return this.tensors.map(({ offset }, k) => parameters.subarray(offset, this.tensors[k + 1]?.offset));
  }

  #forward(parameters: Float32Array, mean: Float32Array, input: readonly number[]) {
    const [, kernel, head] = this.split(parameters) as [Float32Array, Float32Array, Float32Array];
    const centered = input.map((value, i) => value - mean[i]!);
    const hidden = new Float32Array(HIDDEN);
    const logits = new Array<number>(this.#classes).fill(0);
    for (let j = 0; j < HIDDEN; j++) {
      let sum = 0;
      for (let i = 0; i < FEATURES; i++) sum += centered[i]! * kernel[i * HIDDEN + j]!;
      if (sum <= 0) continue;
      hidden[j] = sum;
      for (let k = 0; k < logits.length; k++) logits[k]! += sum * head[j * logits.length + k]!;
    }
    return { centered, hidden, logits };
  }
}
