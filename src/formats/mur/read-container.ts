import { tensorCoder } from '../../compression/tensor-coders/tensor-coders.ts';
import { halfValue, MAX_HALF } from '../../entropy-coding/half.ts';
import type { TensorSlot } from '../../models/layout.ts';
import type { ModelSpec } from '../../models/model-spec.ts';
import { isFailure, MurmurError } from '../../support/errors.ts';
import { ByteStream } from './byte-stream.ts';
import type { Container } from './container.ts';
import {
  CHECKSUM_BYTES,
  FINGERPRINT_BYTES,
  invalidContainer,
  MAGIC,
  MAX_NAME_BYTES,
  maxPayloadBytes,
  PLAIN,
  SIXTEEN_BITS,
  VERSION,
  VERSION_WITH_USAGE,
} from './format.ts';
import { MAX_TOPOLOGY_BYTES, unpackTopology } from './packed-topology.ts';
import { fromSixteenBits, sixteenBitBytes } from './sixteen-bits.ts';
import { MAX_USAGE_BYTES, unpackUsage } from './usage.ts';

/** A container, and how it lay in its file. */
export interface StoredContainer extends Container {
  /** Of the whole file. */
  readonly bytes: number;
  /** One per tensor. */
  readonly storage: readonly TensorStorage[];
}

export interface TensorStorage {
  /** The name of the coder that wrote its codes, `float32` or `16-bit`. */
  readonly coder: string;
  /** All that the file has of it, its codebook included. */
  readonly bytes: number;
}

/**
 * Reads a container as it comes, tensor by tensor: no tensor takes memory before the model that names its shape is checked, nor
 * more than that shape allows.
 *
 * @param file the name that errors carry
 * @param source ends where the container does
 * @throws FILE_INVALID whatever the bytes are, and what `source` throws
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
  if (magic.some((byte, at) => byte !== MAGIC[at])) throw invalidContainer('magic', 'is not that of a .mur file');
  const version = await stream.byte();
  if (version !== VERSION && version !== VERSION_WITH_USAGE) {
    throw invalidContainer('version', `is ${version}, and ${VERSION} and ${VERSION_WITH_USAGE} are known`);
  }
  const name = textOf(await stream.take(await stream.length('model name', MAX_NAME_BYTES)));
  const spec = unpackTopology(await stream.take(await stream.length('topology', MAX_TOPOLOGY_BYTES)));
  const fingerprint = Buffer.from(await stream.take(FINGERPRINT_BYTES)).toString('hex');
  const usage =
    version === VERSION_WITH_USAGE && unpackUsage(await stream.take(await stream.length('usage', MAX_USAGE_BYTES)));
  const { tensors, storage } = await readTensors(stream, spec);
  const { crc } = stream;
  const checksum = await stream.take(CHECKSUM_BYTES);
  if (new DataView(checksum.buffer).getUint32(0) !== crc)
    throw invalidContainer('checksum', 'is not that of the bytes');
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
      // Streams and coders do not know whose bytes they read.
      throw isFailure(error, 'MESSAGE_INVALID') ? invalidContainer(slot.name, problemOf(error)) : error;
    });
    tensors.push(tensor);
    storage.push({ coder, bytes: stream.taken - before });
  }
  return { tensors, storage };
}

async function readTensor(stream: ByteStream, slot: TensorSlot) {
  const id = await stream.byte();
  if (id === PLAIN) return { tensor: floatsOf(await stream.take(4 * slot.size)), coder: 'float32' };
  if (id === SIXTEEN_BITS) {
    return { tensor: fromSixteenBits(await stream.take(sixteenBitBytes(slot.size))), coder: '16-bit' };
  }
  const coder = tensorCoder(id);
  const levels = await stream.byte();
  const codebook = codebookOf(await stream.take(2 * levels));
  const payload = await stream.take(await stream.length('codes', maxPayloadBytes(slot)));
  return { tensor: { codes: coder.decode(payload, { shape: slot.shape, levels }), codebook }, coder: coder.name };
}

function floatsOf(bytes: Uint8Array): Float32Array {
  const values = new Float32Array(bytes.buffer);
  if (!values.every(Number.isFinite)) throw invalidContainer('values', 'holds what is no number');
  return values;
}

/** Sixteen bits each, ascending. */
function codebookOf(bytes: Uint8Array): Float32Array {
  const view = new DataView(bytes.buffer);
  const codebook = new Float32Array(bytes.length / 2);
  for (let level = 0; level < codebook.length; level++) {
    const value = halfValue(view.getUint16(2 * level, true));
    if (Math.abs(value) > MAX_HALF) throw invalidContainer('codebook', 'has a codebook with what is no number');
    if (level > 0 && value <= codebook[level - 1]!)
      throw invalidContainer('codebook', 'has a codebook that does not ascend');
    codebook[level] = value;
  }
  return codebook;
}

function textOf(bytes: Uint8Array): string {
  try {
    const text = new TextDecoder('utf-8', { fatal: true }).decode(bytes);
    if (text !== '') return text;
  } catch {
    // Refused below.
  }
  throw invalidContainer('model name', 'is no text');
}

/** The parts complain of messages, and of topologies as a manifest has them. */
function invalidFile(file: string, error: MurmurError): MurmurError {
  const where = 'field' in error.failure ? error.failure.field : 'content';
  const hint = 'fetch it again, or have a peer of this version write it anew';
  return new MurmurError({ code: 'FILE_INVALID', file, field: where, problem: problemOf(error), hint });
}

function problemOf({ failure, message }: MurmurError): string {
  return 'problem' in failure ? failure.problem : message;
}
