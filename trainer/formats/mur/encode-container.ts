import { crc32 } from 'node:zlib';
import type { CodedTensor } from '../../../src/compression/coded-tensor.ts';
import type { TensorCoder } from '../../../src/compression/tensor-coders/tensor-coder.ts';
import { bestCode, codersNamed } from '../../../src/compression/tensor-coders/tensor-coders.ts';
import type { TensorSlot } from '../../../src/config/variable-layout.ts';
import { toHalf } from '../../../src/entropy-coding/half.ts';
import {
  CHECKSUM_BYTES,
  FIXED16_ID,
  FLOAT32_ID,
  MAGIC,
  VERSION,
  VERSION_WITH_USAGE,
} from '../../../src/formats/mur/format.ts';
import { bytesOfEntries, leb128 } from '../../../src/support/bytes.ts';
import { countProgress } from '../../../src/support/progress.ts';
import { joinPieces } from '../../../src/support/spool.ts';
import { modelSpecOf } from '../../models/model-spec.ts';
import type { Container } from './container.ts';
import { packTopology } from './packed-topology.ts';
import { encodeFixed16 } from './sixteen-bits.ts';
import { packUsage } from './usage.ts';

/**
 * Serializes a model as a `.mur` file. src/formats/mur/README.md specifies the format.
 *
 * @param coder the entropy coder to use; by default `bestCode` chooses one for each tensor
 */
export function encodeContainer(container: Container, coder?: string): Uint8Array {
  const coders = codersNamed(coder);
  const { model, fingerprint, tensors, usage } = container;
  const { layout } = modelSpecOf(model.topology);
  const name = Buffer.from(model.name);
  const topology = packTopology(model.topology);
  const pieces: Uint8Array[] = [
    MAGIC,
    Uint8Array.of(usage ? VERSION_WITH_USAGE : VERSION, ...leb128(name.length)),
    name,
    Uint8Array.from(leb128(topology.length)),
    topology,
    Buffer.from(fingerprint, 'hex'),
  ];
  if (usage) {
    const packed = packUsage(usage);
    pieces.push(Uint8Array.from(leb128(packed.length)), packed);
  }
  using progress = countProgress('saving the model', 'parameter', layout.size);
  for (const [index, slot] of layout.tensors.entries()) {
    const tensor = tensors[index]!;
    pieces.push(...(tensor instanceof Float32Array ? floatPieces(tensor) : codedPieces(tensor, slot, coders)));
    progress.advance(slot.size);
  }
  pieces.push(new Uint8Array(CHECKSUM_BYTES));
  const bytes = joinPieces(pieces);
  const end = bytes.length - CHECKSUM_BYTES;
  new DataView(bytes.buffer).setUint32(end, crc32(bytes.subarray(0, end)));
  return bytes;
}

/** Stores a float tensor losslessly: in 16-bit fixed point if possible, otherwise in float32. */
function floatPieces(tensor: Float32Array): Uint8Array[] {
  const short = encodeFixed16(tensor);
  return short === null ? [Uint8Array.of(FLOAT32_ID), bytesOfEntries(tensor)] : [Uint8Array.of(FIXED16_ID), short];
}

/** Stores a quantized tensor: the coder ID, the codebook, the payload length and the payload. */
function codedPieces(
  { codes, codebook }: CodedTensor,
  { shape }: TensorSlot,
  coders: readonly TensorCoder[],
): Uint8Array[] {
  const { coder, payload } = bestCode(codes, { shape, levels: codebook.length }, coders);
  const head = new Uint8Array(2 + 2 * codebook.length);
  const view = new DataView(head.buffer);
  head[0] = coder.id;
  head[1] = codebook.length;
  codebook.forEach((value, level) => {
    // Fail when saving rather than write weights that differ from the ones that were evaluated.
    if (toHalf(value) !== value || value <= codebook[level - 1]!) {
      throw new RangeError('a codebook must contain ascending float16 values');
    }
    view.setFloat16(2 + 2 * level, value, true);
  });
  return [head, Uint8Array.from(leb128(payload.length)), payload];
}
