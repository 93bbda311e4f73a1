import { picturePreparation } from '../data/input-scaling.ts';
import type { Container } from '../formats/mur/container.ts';
import type { Usage } from '../formats/mur/usage.ts';
import { modelSpecOf } from '../models/model-spec.ts';

/** What CIFAR-10's pictures have; a square of grey pixels comes to it nowhere. */
const FLAT_COLOR = 3072;

/** How a network is asked: as its file says or, where that says nothing, as MNIST, CIFAR-10 and generated digits are. */
export function usageOf({ usage, model }: Pick<Container, 'usage' | 'model'>): Usage {
  if (usage !== undefined) return usage;
  const { inputShape, outputShape } = modelSpecOf(model.topology);
  const names = Array.from({ length: outputShape.at(-1)! }, (_, output) => String(output));
  const sides = sidesOf(inputShape);
  if (sides !== null) return { task: 'classification', preparation: picturePreparation(sides, names) };
  const input = { kind: 'numbers' as const, shape: [...inputShape], mean: [0], deviation: [1] };
  return { task: 'classification', preparation: { input, outputs: names } };
}

/** Null where a sample is no picture. */
function sidesOf(inputShape: readonly number[]): readonly number[] | null {
  const [first, , channels] = inputShape;
  if (inputShape.length === 3) return channels === 1 || channels === 3 ? inputShape : null;
  if (inputShape.length === 2) return inputShape;
  if (first === FLAT_COLOR) return [32, 32, 3];
  const side = Math.sqrt(first!);
  return inputShape.length === 1 && Number.isInteger(side) ? [side, side] : null;
}
