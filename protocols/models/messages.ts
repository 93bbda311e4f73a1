import * as z from 'zod';
import { readIntegers } from '../../src/codecs/dense.ts';
import { isWithin, MAX_FIXED_POINT_VALUE } from '../../src/sum/fixed-point.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import { bytesOfEntries } from '../../src/support/bytes.ts';
import { invalidMessage } from '../../src/support/errors.ts';
import { packTuple } from '../flat-tuple.ts';
import { countField, decodeTuple, originField } from '../tuples.ts';

/** The protocol over which baseline strategies exchange models or fragments of models. */
export const MODELS_PROTOCOL = '/murmuration/models/1';

/** Maximum number of fragments that a model can be split into. */
export const MAX_FRAGMENTS = 64;
/** Upper bound on the bytes in a message other than the weights. */
const ENVELOPE_BYTES = 256;
const TOKENS = 8;

/** A strided fragment of a peer's weights: entries `fragment`, `fragment + fragments`, and so on. */
export interface ModelPart {
  readonly origin: OriginKey;
  /** Number of samples that the peer has trained on so far. */
  readonly samples: number;
  /** Index of this fragment. Fragment 0 of 1 is the whole model. */
  readonly fragment: number;
  readonly fragments: number;
  /** The weights, in fixed point. */
  readonly values: Int32Array;
}

const schema = z.tuple([
  originField,
  countField,
  countField,
  z.number().int().min(1).max(MAX_FRAGMENTS),
  z.instanceof(Uint8Array),
]);

export function encodeModelPart({ origin, samples, fragment, fragments, values }: ModelPart): Uint8Array {
  return packTuple([origin, samples, fragment, fragments, bytesOfEntries(values)]);
}

/** Decodes a fragment of a model with `size` parameters. Throws MESSAGE_INVALID. */
export function decodeModelPart(bytes: Uint8Array, size: number): ModelPart {
  const [origin, samples, fragment, fragments, payload] = decodeTuple(
    'model fragment',
    bytes,
    schema,
    maxModelBytes(size),
    TOKENS,
  );
  const values = readIntegers(payload);
  const isWhole = fragment < fragments && values?.length === fragmentLength(size, fragment, fragments);
  if (!isWhole) throw invalidMessage('model fragment', 'values', 'the number of values does not match the fragment');
  if (!isWithin(values, MAX_FIXED_POINT_VALUE))
    throw invalidMessage('model fragment', 'values', 'a weight is out of bounds');
  return { origin, samples, fragment, fragments, values };
}

export function maxModelBytes(size: number): number {
  return ENVELOPE_BYTES + Int32Array.BYTES_PER_ELEMENT * size;
}

export function fragmentLength(size: number, fragment: number, fragments: number): number {
  return Math.ceil((size - fragment) / fragments);
}
