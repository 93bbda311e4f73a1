/**
 * What the codes of a small replica cost beside one plain copy of the kernel in float32, and how many bytes they take
 * beside the entropy of its entries drawn each for itself: 784x300 with 3 % kept and 8 levels, in patches as training
 * leaves them.
 */

import type { TensorCoder } from '../../src/compression/tensor-coders/tensor-coder.ts';
import { tensorCoders } from '../../src/compression/tensor-coders/tensor-coders.ts';
import { seededRandom } from '../../src/support/random.ts';
import { entropyBytes, pictureKernel } from '../support/coded-tensors.ts';
import { interleaved, lowerQuartile, type Row } from './report.ts';

const ROUNDS = 20;
const { codes, context } = pictureKernel(seededRandom('tensor-coders'), 28, 300, 8, 0.03);
const kernel = new Float32Array(codes);
const copy = new Float32Array(kernel.length);

export function tensorCoderRows(): Row[] {
  return tensorCoders.flatMap((coder) => {
    const bytes = coder.encode(codes, context);
    return [
      beside(`write a kernel with ${coder.name}`, () => coder.encode(codes, context)),
      beside(`read it with ${coder.name}`, () => coder.decode(bytes, context)),
      againstEntropy(coder, bytes.length),
    ];
  });
}

function beside(what: string, action: () => void): Row {
  const [copies, works] = interleaved([() => copy.set(kernel), action], ROUNDS, 1) as [number[], number[]];
  const [copied, worked] = [lowerQuartile(copies), lowerQuartile(works)];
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
