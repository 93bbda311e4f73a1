import { type Random, seededRandom } from '../../../src/support/random.ts';
import type { DrawnSplit } from './draw-split.ts';

const CLASSES = 12;
const TEST_SAMPLES = 2_000;

export interface Sample {
  readonly input: Float32Array;
  readonly label: number;
}

/** Gaussian classes, and a linear model or one with a hidden layer. */
export class Classification {
  readonly shapes: number[][];
  readonly start: Float32Array;
  readonly #centers: readonly Float32Array[];

  constructor({ seed, features, hidden, separation }: DrawnSplit) {
    const random = seededRandom(`classes ${seed}`);
    const widths = hidden === 0 ? [features, CLASSES] : [features, hidden, CLASSES];
    // The last column of each matrix is its bias.
    this.shapes = widths.slice(1).map((outputs, layer) => [outputs, widths[layer]! + 1]);
    const initial = ([rows, columns]: number[]) =>
      Array.from({ length: rows! * columns! }, () => random.normal() / Math.sqrt(3 * columns!));
    this.start = Float32Array.from(this.shapes.flatMap(initial));
    this.#centers = Array.from({ length: CLASSES }, () =>
      Float32Array.from({ length: features }, () => (separation * random.normal()) / Math.sqrt(features)),
    );
  }

  /** Draws a sample of one of `parts` equal groups of the classes. */
  draw(random: Random, part = 0, parts = 1): Sample {
    const label = part + parts * random.below(CLASSES / parts);
    return { label, input: this.#centers[label]!.map((center) => center + random.normal()) };
  }

  /** Returns the accuracy on new samples of all classes. */
  accuracy(weights: Float32Array): number {
    const random = seededRandom('test samples');
    const isRight = ({ input, label }: Sample) => {
      const probabilities = this.#forward(weights, input).at(-1)!;
      return probabilities[label] === Math.max(...probabilities);
    };
    return Array.from({ length: TEST_SAMPLES }, () => this.draw(random)).filter(isRight).length / TEST_SAMPLES;
  }

  /** Returns the gradient of the mean cross-entropy. */
  gradient(weights: Float32Array, batch: readonly Sample[]): Float32Array {
    const gradient = new Float32Array(weights.length);
    for (const { input, label } of batch) {
      const values = this.#forward(weights, input);
      let errors = values.pop()!.map((probability, k) => (probability - Number(k === label)) / batch.length);
      let end = weights.length;
      for (const inputs of values.reverse()) {
        const back = new Float32Array(inputs.length);
        end -= errors.length * (inputs.length + 1);
        for (let row = 0, at = end; row < errors.length; row++) {
          const error = errors[row]!;
          for (let i = 0; i < inputs.length; i++, at++) {
            gradient[at]! += error * inputs[i]!;
            back[i]! += error * weights[at]!;
          }
          gradient[at++]! += error;
        }
        for (let i = 0; i < inputs.length; i++) if (inputs[i] === 0) back[i] = 0;
        errors = back;
      }
    }
    return gradient;
  }

  /** Returns the input of each layer, and then the probabilities of the classes. */
  #forward(weights: Float32Array, input: Float32Array): Float32Array[] {
    const values = [input];
    let at = 0;
    for (const [layer, [rows]] of this.shapes.entries()) {
      const [inputs, outputs] = [values[layer]!, new Float32Array(rows!)];
      for (let row = 0; row < outputs.length; row++) {
        let sum = 0;
        for (let i = 0; i < inputs.length; i++) sum += weights[at++]! * inputs[i]!;
        sum += weights[at++]!;
        outputs[row] = layer + 1 < this.shapes.length ? Math.max(0, sum) : sum;
      }
      values.push(outputs);
    }
    const logits = values.pop()!;
    const largest = Math.max(...logits);
    const odds = logits.map((logit) => Math.exp(logit - largest));
    const total = odds.reduce((sum, each) => sum + each);
    return [...values, odds.map((each) => each / total)];
  }
}
