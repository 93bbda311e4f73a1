import { crc32, deflateRawSync, inflateRawSync } from 'node:zlib';
import { productOf } from '../../../compression/named/geometry.ts';
import { huffmanCoder } from '../../../compression/tensor-coders/huffman.ts';
import { codersByName } from '../../../compression/tensor-coders/tensor-coders.ts';
import { leb128, reusedBuffer } from '../../../support/bytes.ts';
import { countProgress } from '../../../support/progress.ts';
import type { FileCursor } from '../file-cursor.ts';
import { CHECKSUM_BYTES, invalidContainer, MAGIC, readLength, VERSION_WITH_NAMES } from '../format.ts';
import { encodeBlock } from './encode-block.ts';
import {
  type BlockShape,
  blocksOf,
  byteLengthOf,
  entriesOf,
  headerSchema,
  MAX_HEADER_BYTES,
  type NamedHeader,
} from './header.ts';
import type { ScaledIntegers } from './integers.ts';
import { type CheckedBlock, checkBlock, restoreBlock } from './read-block.ts';

/** Arithmetic coding saves a few percent, and would take minutes for a larger model. */
const MAX_ARITHMETIC_ENTRIES = 2 ** 20;
/** A check keeps this many decoded codes, of one byte each. Those of a larger model are decoded again when it is read. */
const MAX_KEPT_CODES = 2 ** 27;

/** Fills `into` with the next elements of a tensor, which is given by its index in the header. */
export type ReadElements = (into: Uint8Array, tensor: number) => void | Promise<void>;

export interface StoredBlock extends Pick<CheckedBlock, 'encoding' | 'coded'> {
  /** The index of the block's tensor in the header. */
  readonly tensor: number;
  /** The block's size in the file. */
  readonly storedBytes: number;
  /** The elements, as they are in memory. */
  readonly bytes: Uint8Array;
  readonly quantized: ScaledIntegers | undefined;
}

/** A sound block, whose elements can be read straight into their final place. */
export interface UnreadBlock extends Pick<StoredBlock, 'tensor'> {
  /** The size of the elements in memory. */
  readonly byteLength: number;
  readInto(elements: Uint8Array): Promise<void>;
}

/**
 * Serializes named tensors as a `.mur` file, one block at a time. Each piece is valid until the next one is requested.
 * README.md in the parent folder specifies the format.
 */
export async function* encodeNamedFile(header: NamedHeader, readElements: ReadElements): AsyncGenerator<Uint8Array> {
  const entries = entriesOf(header);
  using progress = countProgress('saving the model', 'parameter', entries);
  const coders = entries > MAX_ARITHMETIC_ENTRIES ? [huffmanCoder] : [...codersByName.values()];
  const packed = deflateRawSync(JSON.stringify(header), { level: 9 });
  const head = Buffer.concat([MAGIC, Uint8Array.of(VERSION_WITH_NAMES, ...leb128(packed.length)), packed]);
  let crc = crc32(head);
  yield head;
  const bufferOf = reusedBuffer();
  for (const [index, tensor] of header.tensors.entries()) {
    for (const block of blocksOf(tensor)) {
      const elements = bufferOf(byteLengthOf(block));
      await readElements(elements, index);
      for (const piece of encodeBlock(elements, block, coders)) {
        // For an empty array without memory, zlib would return its initial value.
        if (piece.length === 0) continue;
        crc = crc32(piece, crc);
        yield piece;
      }
      progress.advance(productOf(block.shape));
    }
  }
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeUInt32BE(crc);
  yield checksum;
}

/** Reads what follows the version. Throws MESSAGE_INVALID. */
export async function readNamedHeader(file: FileCursor): Promise<NamedHeader> {
  const packed = file.take(await readLength(file, 'header', MAX_HEADER_BYTES));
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

/** Decodes what lies between the header and the checksum. Throws MESSAGE_INVALID. */
export async function* readBlocks(file: FileCursor, header: NamedHeader): AsyncGenerator<StoredBlock> {
  for await (const { tensor, start, block } of walkBlocks(file, header, 'reading the model')) {
    const { encoding, coded } = block;
    const bytes = new Uint8Array(byteLengthOf(block.shape));
    const quantized = restoreBlock(block, bytes);
    yield { tensor, storedBytes: file.position - start.position, encoding, ...(coded && { coded }), bytes, quantized };
  }
}

/** Like `readBlocks`, but leaves the elements in the file. Once it has ended, only the disk can make a read fail. */
export async function* checkBlocks(file: FileCursor, header: NamedHeader): AsyncGenerator<UnreadBlock> {
  let codes = 0;
  for await (const { tensor, start, block } of walkBlocks(file, header, 'checking the model')) {
    codes += block.coded?.codes.length ?? 0;
    yield unreadBlock(tensor, start, block.shape, codes <= MAX_KEPT_CODES ? block : null);
  }
}

function unreadBlock(tensor: number, start: FileCursor, shape: BlockShape, kept: CheckedBlock | null): UnreadBlock {
  return {
    tensor,
    byteLength: byteLengthOf(shape),
    async readInto(elements) {
      restoreBlock(kept ?? (await checkBlock(start.clone(), shape)), elements);
    },
  };
}

async function* walkBlocks(file: FileCursor, header: NamedHeader, activity: string) {
  using progress = countProgress(activity, 'parameter', entriesOf(header));
  for (const [tensor, described] of header.tensors.entries()) {
    for (const shape of blocksOf(described)) {
      const start = file.clone();
      yield { tensor, start, block: await checkBlock(file, shape) };
      progress.advance(productOf(shape.shape));
    }
  }
  if (file.remaining > 0) throw invalidContainer('length', `has unexpected data after ${file.position} bytes`);
}
