import { crc32, deflateRawSync, inflateRawSync } from 'node:zlib';
import { productOf } from '../../../compression/named/geometry.ts';
import { huffmanCoder } from '../../../compression/tensor-coders/huffman.ts';
import { codersByName } from '../../../compression/tensor-coders/tensor-coders.ts';
import { leb128 } from '../../../support/bytes.ts';
import type { ByteStream } from '../byte-stream.ts';
import { CHECKSUM_BYTES, invalidContainer, MAGIC, VERSION_WITH_NAMES } from '../format.ts';
import { type Block, encodeBlock, readBlock } from './blocks.ts';
import { blocksOf, ELEMENT_BYTES, headerSchema, MAX_HEADER_BYTES, type NamedHeader } from './header.ts';

/** Arithmetic coding saves a few percent, and would take minutes for a larger model. */
const MAX_ARITHMETIC_ENTRIES = 2 ** 20;

export interface StoredBlock extends Block {
  /** The index of the block's tensor in the header. */
  readonly tensor: number;
  /** The block's size in the file. */
  readonly storedBytes: number;
}

/**
 * Serializes named tensors as a `.mur` file, one block at a time. README.md in the parent folder specifies the format.
 *
 * @param elements The elements of all tensors, in the order of the header.
 */
export async function* encodeNamedFile(header: NamedHeader, elements: ByteStream): AsyncGenerator<Uint8Array> {
  const entries = header.tensors.reduce((sum, { shape }) => sum + productOf(shape), 0);
  const coders = entries > MAX_ARITHMETIC_ENTRIES ? [huffmanCoder] : [...codersByName.values()];
  const packed = deflateRawSync(JSON.stringify(header), { level: 9 });
  const head = Buffer.concat([MAGIC, Uint8Array.of(VERSION_WITH_NAMES, ...leb128(packed.length)), packed]);
  let crc = crc32(head);
  yield head;
  for (const tensor of header.tensors) {
    for (const block of blocksOf(tensor)) {
      const encoded = encodeBlock(
        await elements.take(ELEMENT_BYTES[block.dtype] * productOf(block.shape)),
        block,
        coders,
      );
      crc = crc32(encoded, crc);
      yield encoded;
    }
  }
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeUInt32BE(crc);
  yield checksum;
}

/** Reads what follows the version. Throws MESSAGE_INVALID. */
export async function readNamedHeader(stream: ByteStream): Promise<NamedHeader> {
  const packed = await stream.take(await stream.length('header', MAX_HEADER_BYTES));
  let value: unknown;
  try {
    value = JSON.parse(inflateRawSync(packed, { maxOutputLength: MAX_HEADER_BYTES }).toString());
  } catch {
    throw invalidContainer('header', 'is not compressed JSON within the size limit');
  }
  const { data, error } = headerSchema.safeParse(value);
  if (error !== undefined) throw invalidContainer('header', error.issues[0]!.message);
  return data;
}

/** Reads what follows the header. Throws MESSAGE_INVALID. */
export async function* readBlocks(stream: ByteStream, { tensors }: NamedHeader): AsyncGenerator<StoredBlock> {
  for (const [index, tensor] of tensors.entries()) {
    for (const shape of blocksOf(tensor)) {
      const before = stream.taken;
      yield { ...(await readBlock(stream, shape)), tensor: index, storedBytes: stream.taken - before };
    }
  }
}
