/**
 * Measures the entropy coders for compressed models: time relative to one float32 copy, and size relative to the
 * entropy of independent entries. The input is a 784x300 weight matrix at 3% density with 8 levels, clustered as after
 * training.
 */

import type { TensorCoder } from '../../src/compression/tensor-coders/tensor-coder.ts';
import { tensorCoders } from '../../src/compression/tensor-coders/tensor-coders.ts';
import { seededRandom } from '../../src/support/random.ts';
import { entropyBytes, imageWeights } from '../../test/support/coded-tensors.ts';
import { interleaved, lowerQuartile, type Row } from './report.ts';

const ROUNDS = 20;
const { codes, context } = imageWeights(seededRandom('tensor-coders'), 28, 300, 8, 0.03);
const kernel = new Float32Array(codes);
const copy = new Float32Array(kernel.length);

export function tensorCoderRows(): Row[] {
  return tensorCoders.flatMap((coder) => {
    const bytes = coder.encode(codes, context);
    return [
      beside(`encode a weight matrix with ${coder.name}`, () => coder.encode(codes, context)),
      beside(`decode it with ${coder.name}`, () => coder.decode(bytes, context)),
      againstEntropy(coder, bytes.length),
    ];
  });
}

function beside(what: string, action: () => void): Row {
  const [copies, works] = interleaved([() => copy.set(kernel), action], ROUNDS, 1) as [number[], number[]];
  const copied = lowerQuartile(copies);
  const worked = lowerQuartile(works);
  const measured = `${(worked / 1000).toFixed(1)} ms, copy ${copied.toFixed(1)} us`;
  return { figure: null, what, ratio: worked / copied, measured };
}

function againstEntropy({ name }: TensorCoder, bytes: number): Row {
  const bound = entropyBytes(codes);
  return {
    figure: name === 'context' ? 'kernelBytesOverEntropy' : null,
    what: `bytes with ${name}`,
    ratio: bytes / bound,
    measured: `${bytes} bytes, entropy of independent entries ${bound.toFixed(0)}`,
  };
}
