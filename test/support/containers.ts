import type { CodedTensor } from '../../src/compression/coded-tensor.ts';
import { toHalf } from '../../src/entropy-coding/half.ts';
import type { Random } from '../../src/support/random.ts';
import type { Container } from '../../trainer/formats/mur/container.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';
import { topologyOf } from '../../trainer/models/zoo.ts';

/** A replica of a model of the zoo as compression leaves them: one entry in `1 / density` is kept, biases are whole. */
export function randomContainer(
  random: Random,
  model: string,
  { density = 0.05, levels = 8 }: { readonly density?: number; readonly levels?: number } = {},
): Container {
  const { name, topology } = topologyOf(model);
  const tensors = modelSpecOf(topology).layout.tensors.map(({ size, role }) => {
    if (role === 'bias') return Float32Array.from({ length: size }, () => random.normal());
    return randomTensor(random, size, { density, levels });
  });
  return { model: { name, topology }, fingerprint: '0123456789abcdef', tensors };
}

function randomTensor(
  random: Random,
  size: number,
  { density, levels }: { readonly density: number; readonly levels: number },
): CodedTensor {
  const codes = Uint8Array.from({ length: size }, () => (random.uniform() < density ? 1 + random.below(levels) : 0));
  return { codes, codebook: Float32Array.from({ length: levels }, (_, level) => toHalf(level / levels - 0.4)) };
}

/** Bytes as a stream gives them, `pieceBytes` at a time. */
export async function* inPieces(bytes: Uint8Array, pieceBytes = bytes.length): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += pieceBytes) yield bytes.subarray(at, at + pieceBytes);
}
