import { tensorCoder } from '../../../src/compression/tensor-coders/tensor-coders.ts';
import type { TensorSlot } from '../../../src/config/variable-layout.ts';
import { ByteStream } from '../../../src/formats/mur/byte-stream.ts';
import { invalidFile } from '../../../src/formats/mur/file-errors.ts';
import {
  FINGERPRINT_BYTES,
  FIXED16_ID,
  FLOAT32_ID,
  invalidContainer,
  MAGIC,
  MAX_NAME_BYTES,
  maxPayloadBytes,
  problemOf,
  readLength,
  VERSION_WITH_USAGE,
} from '../../../src/formats/mur/format.ts';
import { versionOf } from '../../../src/formats/mur/signature.ts';
import { areFinite } from '../../../src/sum/fixed-point.ts';
import { isFailure } from '../../../src/support/errors.ts';
import { countProgress } from '../../../src/support/progress.ts';
import { tryOrNull } from '../../../src/support/try-or-null.ts';
import type { ModelSpec } from '../../models/model-spec.ts';
import type { Container } from './container.ts';
import { MAX_TOPOLOGY_BYTES, unpackTopology } from './packed-topology.ts';
import { decodeFixed16, fixed16Bytes } from './sixteen-bits.ts';
import { MAX_USAGE_BYTES, unpackUsage } from './usage.ts';

/** After an error, at most this much more is read to find out whether the file is damaged. */
const MAX_DISCARDED_BYTES = 2 ** 31;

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
 * @param knownBytes the size of the source, if it is known
 * @throws FILE_INVALID for any malformed input; errors from `source` are passed on
 */
export async function readContainer(
  file: string,
  source: AsyncIterable<Uint8Array>,
  knownBytes = 0,
): Promise<StoredContainer> {
  const stream = new ByteStream(source, knownBytes);
  try {
    return await read(stream, versionOf(file, await readSignature(stream), 'built-in'));
  } catch (error) {
    if (!isFailure(error) || error.code === 'FILE_INVALID') throw error;
    throw invalidFile(file, error, await stream.isIntact(MAX_DISCARDED_BYTES));
  } finally {
    await stream.close();
  }
}

/** Stops at a wrong byte, so that a short file of another kind does not count as truncated. */
async function readSignature(stream: ByteStream): Promise<Uint8Array> {
  const bytes = [await stream.byte()];
  while (bytes.at(-1) === MAGIC[bytes.length - 1]) bytes.push(await stream.byte());
  return Uint8Array.from(bytes);
}

async function read(stream: ByteStream, version: number): Promise<StoredContainer> {
  const name = textOf(await readSection(stream, 'model name', MAX_NAME_BYTES));
  const spec = unpackTopology(await readSection(stream, 'topology', MAX_TOPOLOGY_BYTES));
  const fingerprint = Buffer.from(await stream.take(FINGERPRINT_BYTES)).toString('hex');
  const usage = version === VERSION_WITH_USAGE && unpackUsage(await readSection(stream, 'usage', MAX_USAGE_BYTES));
  const { tensors, storage } = await readTensors(stream, spec);
  await stream.end();
  const model = { name, topology: spec.topology };
  return { model, fingerprint, tensors, ...(usage && { usage }), bytes: stream.taken, storage };
}

/** Reads a length, and then that many bytes. */
async function readSection(stream: ByteStream, field: string, largest: number): Promise<Uint8Array> {
  return stream.take(await readLength(stream, field, largest));
}

async function readTensors(stream: ByteStream, { layout }: ModelSpec) {
  using progress = countProgress('loading the model', 'parameter', layout.size);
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
    progress.advance(slot.size);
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
  const payload = await readSection(stream, 'codes', maxPayloadBytes(slot));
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
  const text = tryOrNull(() => new TextDecoder('utf-8', { fatal: true }).decode(bytes));
  if (text) return text;
  throw invalidContainer('model name', 'is empty or not valid UTF-8');
}
