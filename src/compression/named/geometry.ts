import type { Groups } from '../../kernels/levels.ts';

/** Which axis of a weight holds its layer's outputs: the first in PyTorch, and the last in TensorFlow.js and GPT-2. */
export const outputAxes = ['first', 'last'] as const;
export type OutputAxis = (typeof outputAxes)[number];

export interface WeightShape {
  readonly shape: readonly number[];
  readonly outputAxis: OutputAxis;
}

export function productOf(shape: readonly number[]): number {
  return shape.reduce((product, side) => product * side, 1);
}

/** Returns the number of weights of one output. A vector counts as one output. */
export function fanInOf({ shape, outputAxis }: WeightShape): number {
  if (shape.length < 2) return productOf(shape);
  return productOf(outputAxis === 'first' ? shape.slice(1) : shape.slice(0, -1));
}

/** Returns the groups of `size` consecutive weights of one output, which share a scale. */
export function scaleGroups({ shape, outputAxis }: WeightShape, size: number): Groups {
  return { size, stride: outputAxis === 'last' && shape.length > 1 ? shape.at(-1)! : 1 };
}

/** Returns the number of input channels, and the distance between the weights of two neighboring ones. */
export function inputChannels({ shape, outputAxis }: WeightShape): Groups {
  const axis = shape.length < 2 ? 0 : outputAxis === 'first' ? 1 : shape.length - 2;
  return { size: shape[axis] ?? 1, stride: productOf(shape.slice(axis + 1)) };
}

/** Splits the first `count` entries into runs. Entry `i` of a run belongs to the group `group + step * (i - low)`. */
export function forEachRun(
  { size, stride }: Groups,
  count: number,
  visit: (low: number, high: number, group: number, step: 0 | 1) => void,
): void {
  const length = stride === 1 ? size : stride;
  for (let low = 0; low < count;) {
    const high = Math.min(count, low + length - (low % length));
    visit(low, high, Math.floor(low / (size * stride)) * stride + (low % stride), stride === 1 ? 0 : 1);
    low = high;
  }
}
