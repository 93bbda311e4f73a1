import { imagePreparation } from '../../data/images/normalization.ts';
import type { Reference } from '../../data/reference.ts';
import { modelSpecOf } from '../../models/model-spec.ts';
import type { Container } from './container.ts';
import type { Usage } from './usage.ts';

/** The size of a flattened CIFAR-10 image. It is not a square number, so it cannot be a grayscale image. */
const FLAT_COLOR = 3072;

/**
 * Returns a model's task and preprocessing. If the file stores none, returns the defaults used for MNIST, CIFAR-10 and
 * generated digits.
 */
export function usageOf({ usage, model }: Pick<Container, 'usage' | 'model'>): Usage {
  if (usage !== undefined) return usage;
  const { inputShape, outputShape } = modelSpecOf(model.topology);
  const names = Array.from({ length: outputShape.at(-1)! }, (_, output) => String(output));
  const sides = sidesOf(inputShape);
  if (sides !== null) return { task: 'classification', preparation: imagePreparation(sides, names) };
  const input = { kind: 'numbers' as const, shape: [...inputShape], mean: [0], deviation: [1] };
  return { task: 'classification', preparation: { input, outputs: names } };
}

/** Returns the image shape that an input shape stands for, or null if the input is not an image. */
function sidesOf(inputShape: readonly number[]): readonly number[] | null {
  const [first, , channels] = inputShape;
  if (inputShape.length === 3) return channels === 1 || channels === 3 ? inputShape : null;
  if (inputShape.length === 2) return inputShape;
  if (first === FLAT_COLOR) return [32, 32, 3];
  const side = Math.sqrt(first!);
  return inputShape.length === 1 && Number.isInteger(side) ? [side, side] : null;
}

/** The preprocessing of a saved model. */
export function referenceOf(saved: Pick<Container, 'usage' | 'model'>): Reference {
  const { inputShape } = modelSpecOf(saved.model.topology);
  return { ...usageOf(saved), field: 'start', sampleShape: inputShape, isAssumed: saved.usage === undefined };
}
