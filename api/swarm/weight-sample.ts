import { sampleIndex } from '../../peer/replica/guards/step-size.ts';
import { type LoopTensor, sizeOf } from './loop-tensors.ts';

const SAMPLES = 256;

/** Samples the smallest tensor that is large enough, because reading one may copy all of it from a GPU. */
export async function sampleOf(weights: readonly LoopTensor[]): Promise<number[]> {
  const bySize = weights.toSorted((a, b) => sizeOf(a) - sizeOf(b));
  const values = await (bySize.find((tensor) => sizeOf(tensor) >= SAMPLES) ?? bySize.at(-1)!).read();
  return Array.from({ length: Math.min(SAMPLES, values.length) }, (_, k) => values[sampleIndex(k, values.length)]!);
}
