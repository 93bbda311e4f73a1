import type { Layout } from '../../models/layout.ts';

/** The data begins at a multiple of it, so that it can be mapped into memory as it lies. */
const ALIGNMENT = 8;

/**
 * A model's tensors in the safetensors format (github.com/huggingface/safetensors, "Format"): the length of a header in eight bytes,
 * the header in JSON, and the entries in float32, little-endian. Kernels are [inputs, outputs] and [height, width, channels,
 * filters], as TensorFlow has them; PyTorch has them the other way round.
 *
 * @param metadata text by name, for whoever reads the file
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
