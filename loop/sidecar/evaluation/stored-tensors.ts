import { createHash } from 'node:crypto';
import { z } from 'zod';
import { MAX_TENSOR_RANK, MAX_TENSORS } from '../../../protocols/tensors/messages.ts';
import { concatenate, type TensorSpec } from '../../../src/sum/tensor-layout.ts';
import type { SlicedTask } from '../../../src/support/sliced-task.ts';
import { type ByteStore, PIECE_BYTES, piecesOf, type ReadableBytes, sectionOf } from '../../../src/support/spool.ts';

const WORD_BYTES = 4;
const MAX_HEADER_BYTES = 2 ** 24;

/** Tensors that are concatenated as 32-bit words. */
export interface StoredTensors {
  readonly tensors: readonly TensorSpec[];
  readonly content: ReadableBytes;
}

export interface PackedTensors {
  readonly content: ReadableBytes;
  readonly digest: string;
}

export const tensorSpecsSchema = z
  .array(z.object({ name: z.string(), shape: z.array(z.int().min(0)).max(MAX_TENSOR_RANK) }))
  .max(MAX_TENSORS);

export function specsOf(tensors: readonly TensorSpec[]): TensorSpec[] {
  return tensors.map(({ name, shape }) => ({ name, shape }));
}

export function byteLengthOf(tensors: readonly TensorSpec[]): number {
  return WORD_BYTES * concatenate(tensors).size;
}

/** Returns a function that finds the bytes of a tensor by its name and shape, in the first source that has it. */
export function lookupIn(...sources: readonly StoredTensors[]): (tensor: TensorSpec) => ReadableBytes | undefined {
  const keyOf = ({ name, shape }: TensorSpec) => `${shape} ${name}`;
  const found = new Map<string, ReadableBytes>();
  for (const { tensors, content } of sources.toReversed())
    for (const each of concatenate(tensors).tensors)
      found.set(keyOf(each), sectionOf(content, WORD_BYTES * each.offset, WORD_BYTES * (each.offset + each.size)));
  return (tensor) => found.get(keyOf(tensor));
}

/** Writes the parts one after another, from an offset on. */
export function* copyParts(parts: readonly ReadableBytes[], into: ByteStore, offset = 0): SlicedTask<void> {
  let at = offset;
  for (const part of parts) {
    for (const piece of piecesOf(part)) {
      into.set(piece, at);
      at += piece.length;
      if (piece.length === PIECE_BYTES) yield;
    }
  }
}

/** Returns the first line with its line feed, or nothing if it is too long. */
export function headerLineOf(bytes: ReadableBytes): Uint8Array {
  return bytes.subarray(0, 1 + bytes.subarray(0, MAX_HEADER_BYTES).indexOf(0x0a));
}

/** Writes a line of JSON with the names and shapes, followed by the content. */
export function* packTensors({ tensors, content }: StoredTensors, into: ByteStore): SlicedTask<PackedTensors> {
  const line = Buffer.from(`${JSON.stringify(specsOf(tensors))}\n`);
  yield* copyParts([line, content], into);
  const bytes = sectionOf(into, 0, line.length + content.length);
  const hash = createHash('sha256');
  for (const piece of piecesOf(bytes)) {
    hash.update(piece);
    if (piece.length === PIECE_BYTES) yield;
  }
  return { content: bytes, digest: hash.digest('hex') };
}

/** The inverse of `packTensors`. Returns null if the bytes are malformed. */
export function unpackTensors(bytes: ReadableBytes): StoredTensors | null {
  const line = headerLineOf(bytes);
  const content = sectionOf(bytes, line.length, bytes.length);
  try {
    const tensors = tensorSpecsSchema.parse(JSON.parse(Buffer.from(line).toString()));
    return byteLengthOf(tensors) === content.length ? { tensors, content } : null;
  } catch {
    return null;
  }
}
