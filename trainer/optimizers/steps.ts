/** The optimizers' element-wise steps. Each applies to the indices in `places`, or to all entries if that is null. */
import { runStep } from '../../src/kernels/elementwise.ts';
import { type Indices, nativeVectors } from '../../src/kernels/float-vectors.ts';

/** SGD with momentum: `velocity = momentum * velocity + rate * gradient`, then `into -= velocity`. */
export function momentumStep(
  into: Float32Array,
  { velocity, gradient }: { readonly velocity: Float32Array; readonly gradient: Float32Array },
  { momentum, rate }: { readonly momentum: number; readonly rate: number },
  places: Indices,
): void {
  const native = nativeVectors();
  if (places !== null) {
    for (let k = 0; k < places.length; k++) {
      const i = places[k]!;
      const v = momentum * velocity[i]! + rate * gradient[i]!;
      velocity[i] = v;
      into[i]! -= v;
    }
  } else if (native) native.momentumStep(into, velocity, gradient, momentum, rate, into.length);
  else runStep('momentumStep', [into, velocity], [gradient], momentum, rate);
}

/** The vectors that AdamW uses. Muon uses the same ones, except for `square`. */
export interface AdamVectors {
  readonly mean: Float32Array;
  readonly square: Float32Array;
  readonly gradient: Float32Array;
  readonly weights: Float32Array;
}

export interface AdamNumbers {
  readonly clip: number;
  readonly beta1: number;
  readonly beta2: number;
  /** The learning rate with the first moment's bias correction: `learningRate / (1 - beta1^t)`. */
  readonly rate: number;
  /** The second moment's bias correction: `1 / sqrt(1 - beta2^t)`. */
  readonly root: number;
  readonly epsilon: number;
  /** Weight decay multiplied by the learning rate. */
  readonly decay: number;
}

/** One AdamW step: updates both moments, and subtracts the step from `into`. */
export function adamStep(into: Float32Array, vectors: AdamVectors, numbers: AdamNumbers, places: Indices): void {
  const native = nativeVectors();
  const { mean, square, gradient, weights } = vectors;
  const { clip, beta1, beta2, rate, root, epsilon, decay } = numbers;
  if (places === null) {
    const scalars = [clip, beta1, beta2, rate, root, epsilon, decay];
    if (native) native.adamStep(into, mean, square, gradient, weights, ...scalars, into.length);
    else runStep('adamStep', [into, mean, square], [gradient, weights], ...scalars);
    return;
  }
  for (let k = 0; k < places.length; k++) {
    const i = places[k]!;
    const g = clip * gradient[i]!;
    const m = beta1 * mean[i]! + (1 - beta1) * g;
    const v = beta2 * square[i]! + (1 - beta2) * g * g;
    const step = (rate * m) / (Math.sqrt(v) * root + epsilon) + decay * weights[i]!;
    mean[i] = m;
    square[i] = v;
    into[i]! -= step;
  }
}

/** Updates the momentum `mean` with the gradient, and writes the Nesterov momentum to `ahead`. */
export function meanAhead(
  ahead: Float32Array,
  { mean, gradient }: Pick<AdamVectors, 'mean' | 'gradient'>,
  { clip, beta1 }: Pick<AdamNumbers, 'clip' | 'beta1'>,
  places: Indices,
): void {
  const native = nativeVectors();
  if (native && places === null) {
    native.meanAhead(ahead, mean, gradient, clip, beta1, ahead.length);
    return;
  }
  const count = places === null ? ahead.length : places.length;
  for (let k = 0; k < count; k++) {
    const i = places === null ? k : places[k]!;
    const g = (1 - beta1) * clip * gradient[i]!;
    const m = beta1 * mean[i]! + g;
    mean[i] = m;
    ahead[i] = beta1 * m + g;
  }
}

/** Computes `into -= length * direction + decay * weights`. */
export function directedStep(
  into: Float32Array,
  vectors: Pick<AdamVectors, 'weights'> & { readonly direction: Float32Array },
  { length, decay }: { readonly length: number; readonly decay: number },
  places: Indices,
): void {
  const native = nativeVectors();
  const { weights, direction } = vectors;
  if (native && places === null) {
    native.directedStep(into, direction, weights, length, decay, into.length);
    return;
  }
  const count = places === null ? into.length : places.length;
  for (let k = 0; k < count; k++) {
    const i = places === null ? k : places[k]!;
    const step = length * direction[i]! + decay * weights[i]!;
    into[i]! -= step;
  }
}
