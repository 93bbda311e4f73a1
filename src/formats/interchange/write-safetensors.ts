import type { Layout } from '../../models/layout.ts';

/** The tensor data is aligned to this many bytes so that it can be memory-mapped. */
const ALIGNMENT = 8;

/**
 * Serializes weights in the safetensors format (github.com/huggingface/safetensors): an 8-byte header length, a JSON
 * header, and little-endian float32 data. Weights use TensorFlow's layouts, [inputs, outputs] and [height, width,
 * channels, filters], so they must be transposed for PyTorch.
 *
 * @param metadata stored in the header as `__metadata__`
 */
export function encodeSafetensors(
  { tensors }: Layout,
  parameters: Float32Array,
  metadata: Readonly<Record<string, string>>,
): Uint8Array {
  const entries = tensors.map(({ name, shape, offset, size }) => [
    name,
    { dtype: 'F32', shape, data_offsets: [4 * offset, 4 * (offset + size)] },
  ]);
  const json = Buffer.from(JSON.stringify({ __metadata__: metadata, ...Object.fromEntries(entries) }));
  const length = Math.ceil(json.length / ALIGNMENT) * ALIGNMENT;
  const bytes = new Uint8Array(8 + length + parameters.byteLength).fill(0x20, 8, 8 + length);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(length), true);
  bytes.set(json, 8);
  bytes.set(new Uint8Array(parameters.buffer, parameters.byteOffset, parameters.byteLength), 8 + length);
  return bytes;
}
