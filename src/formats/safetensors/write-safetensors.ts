import type { Layout } from '../../config/variable-layout.ts';
import { asBytes } from '../../support/bytes.ts';
import { joinPieces } from '../../support/spool.ts';
import { byteLengthOf, type NamedTensor } from '../mur/named/header.ts';

/** The tensor data is aligned to this many bytes so that it can be memory-mapped. */
const ALIGNMENT = 8;

type Metadata = Readonly<Record<string, string>>;

/**
 * Returns the start of a safetensors file (github.com/huggingface/safetensors): an 8-byte length and a JSON header. The
 * little-endian elements of the tensors follow it in the same order.
 */
export function safetensorsHeader(tensors: readonly NamedTensor[], metadata: Metadata): Uint8Array {
  let end = 0;
  const entries = tensors.map((tensor) => {
    const start = end;
    end += byteLengthOf(tensor);
    return [tensor.name, { dtype: tensor.dtype, shape: tensor.shape, data_offsets: [start, end] }];
  });
  const json = Buffer.from(JSON.stringify({ __metadata__: metadata, ...Object.fromEntries(entries) }));
  const length = Math.ceil(json.length / ALIGNMENT) * ALIGNMENT;
  const bytes = Buffer.alloc(8 + length, ' ');
  bytes.writeBigUInt64LE(BigInt(length));
  bytes.set(json, 8);
  return bytes;
}

/**
 * Serializes a built-in model in float32. Weights use TensorFlow's layouts, [inputs, outputs] and [height, width,
 * channels, filters], so they must be transposed for PyTorch.
 */
export function encodeSafetensors({ tensors }: Layout, parameters: Float32Array, metadata: Metadata): Uint8Array {
  const described = tensors.map(({ name, shape }) => ({ name, shape: [...shape], dtype: 'F32' as const }));
  return joinPieces([safetensorsHeader(described, metadata), asBytes(parameters)]);
}
