import { sampleIndex } from '../../peer/accumulator/guards/step-size.ts';
import { type LoopTensor, sizeOf } from './loop-tensors.ts';

const SAMPLES = 256;

/** Samples the smallest tensor that is large enough. */
export async function sampleOf(weights: readonly LoopTensor[]): Promise<number[]> {
  const bySize = weights.toSorted((a, b) => sizeOf(a) - sizeOf(b));
  const tensor = bySize.find((each) => sizeOf(each) >= SAMPLES) ?? bySize.at(-1)!;
  return tensor.gather(
    Int32Array.from({ length: Math.min(SAMPLES, sizeOf(tensor)) }, (_, k) => sampleIndex(k, sizeOf(tensor))),
  );
}
