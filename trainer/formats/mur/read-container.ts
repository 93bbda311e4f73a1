import { tensorCoder } from '../../../src/compression/tensor-coders/tensor-coders.ts';
import type { TensorSlot } from '../../../src/config/variable-layout.ts';
import { ByteStream } from '../../../src/formats/mur/byte-stream.ts';
import {
  CHECKSUM_BYTES,
  FINGERPRINT_BYTES,
  FIXED16_ID,
  FLOAT32_ID,
  invalidContainer,
  invalidFile,
  MAGIC,
  MAX_NAME_BYTES,
  maxPayloadBytes,
  problemOf,
  VERSION,
  VERSION_WITH_NAMES,
  VERSION_WITH_USAGE,
} from '../../../src/formats/mur/format.ts';
import { areFinite } from '../../../src/sum/fixed-point.ts';
import { isFailure } from '../../../src/support/errors.ts';
import type { ModelSpec } from '../../models/model-spec.ts';
import type { Container } from './container.ts';
import { MAX_TOPOLOGY_BYTES, unpackTopology } from './packed-topology.ts';
import { decodeFixed16, fixed16Bytes } from './sixteen-bits.ts';
import { MAX_USAGE_BYTES, unpackUsage } from './usage.ts';

/** The contents of a `.mur` file, with details of how they were stored. */
export interface StoredContainer extends Container {
  /** The file size. */
  readonly bytes: number;
  /** How each tensor was stored, in layout order. */
  readonly storage: readonly TensorStorage[];
}

export interface TensorStorage {
  /** The name of the tensor's entropy coder, or `float32` or `16-bit`. */
  readonly coder: string;
  /** The tensor's size in the file, including its codebook. */
  readonly bytes: number;
}

/**
 * Reads a `.mur` file from a stream, one tensor at a time. The topology is validated before any tensor is allocated,
 * and each allocation is limited by the tensor's shape.
 *
 * @param file the file name to use in errors
 * @param source must contain nothing after the model
 * @throws FILE_INVALID for any malformed input; errors from `source` are passed on
 */
export async function readContainer(file: string, source: AsyncIterable<Uint8Array>): Promise<StoredContainer> {
  const stream = new ByteStream(source);
  try {
    return await read(stream);
  } catch (error) {
    throw isFailure(error) ? invalidFile(file, error) : error;
  } finally {
    await stream.close();
  }
}

async function read(stream: ByteStream): Promise<StoredContainer> {
  const magic = await stream.take(MAGIC.length);
  if (magic.some((byte, at) => byte !== MAGIC[at])) throw invalidContainer('magic', 'this is not a .mur file');
  const version = await stream.byte();
  if (version === VERSION_WITH_NAMES) {
    const problem =
      'is 4, so the file holds weights without layers; load them into your own model with murmuration.load';
    throw invalidContainer('version', problem);
  }
  if (version !== VERSION && version !== VERSION_WITH_USAGE) {
    throw invalidContainer('version', `is ${version}, but only ${VERSION} to ${VERSION_WITH_NAMES} are supported`);
  }
  const name = textOf(await stream.take(await stream.length('model name', MAX_NAME_BYTES)));
  const spec = unpackTopology(await stream.take(await stream.length('topology', MAX_TOPOLOGY_BYTES)));
  const fingerprint = Buffer.from(await stream.take(FINGERPRINT_BYTES)).toString('hex');
  const usage =
    version === VERSION_WITH_USAGE && unpackUsage(await stream.take(await stream.length('usage', MAX_USAGE_BYTES)));
  const { tensors, storage } = await readTensors(stream, spec);
  const { crc } = stream;
  const checksum = await stream.take(CHECKSUM_BYTES);
  if (new DataView(checksum.buffer).getUint32(0) !== crc) {
    throw invalidContainer('checksum', 'does not match the contents');
  }
  await stream.end();
  const model = { name, topology: spec.topology };
  return { model, fingerprint, tensors, ...(usage && { usage }), bytes: stream.taken, storage };
}

async function readTensors(stream: ByteStream, { layout }: ModelSpec) {
  const tensors: Container['tensors'][number][] = [];
  const storage: TensorStorage[] = [];
  for (const slot of layout.tensors) {
    const before = stream.taken;
    const { tensor, coder } = await readTensor(stream, slot).catch((error) => {
      // Add the tensor's name, which errors from the stream and the coders lack.
      throw isFailure(error, 'MESSAGE_INVALID') ? invalidContainer(slot.name, problemOf(error)) : error;
    });
    tensors.push(tensor);
    storage.push({ coder, bytes: stream.taken - before });
  }
  return { tensors, storage };
}

async function readTensor(stream: ByteStream, slot: TensorSlot) {
  const id = await stream.byte();
  if (id === FLOAT32_ID) return { tensor: floatsOf(await stream.take(4 * slot.size)), coder: 'float32' };
  if (id === FIXED16_ID) {
    return { tensor: decodeFixed16(await stream.take(fixed16Bytes(slot.size))), coder: '16-bit' };
  }
  const coder = tensorCoder(id);
  const levels = await stream.byte();
  const codebook = codebookOf(await stream.take(2 * levels));
  const payload = await stream.take(await stream.length('codes', maxPayloadBytes(slot)));
  return { tensor: { codes: coder.decode(payload, { shape: slot.shape, levels }), codebook }, coder: coder.name };
}

function floatsOf(bytes: Uint8Array): Float32Array {
  const values = new Float32Array(bytes.buffer);
  if (!areFinite(values)) throw invalidContainer('values', 'contains NaN or infinity');
  return values;
}

/** Reads a codebook of ascending float16 values. */
function codebookOf(bytes: Uint8Array): Float32Array {
  const view = new DataView(bytes.buffer);
  const codebook = new Float32Array(bytes.length / 2);
  for (let level = 0; level < codebook.length; level++) {
    const value = view.getFloat16(2 * level, true);
    if (!Number.isFinite(value)) throw invalidContainer('codebook', 'has NaN or infinity in its codebook');
    if (level > 0 && value <= codebook[level - 1]!) {
      throw invalidContainer('codebook', 'has a codebook that is not in ascending order');
    }
    codebook[level] = value;
  }
  return codebook;
}

function textOf(bytes: Uint8Array): string {
  try {
    const text = new TextDecoder('utf-8', { fatal: true }).decode(bytes);
    if (text !== '') return text;
  } catch {
    // Fall through to the error below.
  }
  throw invalidContainer('model name', 'is empty or not valid UTF-8');
}
