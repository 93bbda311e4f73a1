import * as z from 'zod';
import { readIntegers } from '../../src/codecs/dense-int32.ts';
import { isWithin, MAX_FIXED_POINT_VALUE } from '../../src/sum/fixed-point.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import { bytesOfEntries } from '../../src/support/bytes.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { packTuple } from '../flat-tuple.ts';
import { countField, decodeTuple, originField } from '../tuples.ts';

/** A channel for models and parts of them, and for what is answered. */
export const MODELS_PROTOCOL = '/murmuration/models/1';

/** The most parts that a model is cut into. */
export const MAX_FRAGMENTS = 64;
/** Of the longest name and counts around the integers, rounded up. */
const ENVELOPE_BYTES = 256;
const TOKENS = 8;

/** Every so many-th entry of a peer's model, from one of them on. */
export interface ModelPart {
  readonly origin: OriginKey;
  /** That the peer has trained on so far. */
  readonly samples: number;
  /** Which of so many it is; 0 of 1 is the whole model. */
  readonly fragment: number;
  readonly fragments: number;
  /** In fixed point. */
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

/** @throws MESSAGE_INVALID where it is no part of a model of so many parameters */
export function decodeModelPart(bytes: Uint8Array, size: number): ModelPart {
  const [origin, samples, fragment, fragments, payload] = decodeTuple(
    'part of a model',
    bytes,
    schema,
    maxModelBytes(size),
    TOKENS,
  );
  const values = readIntegers(payload);
  const isWhole = fragment < fragments && values?.length === fragmentLength(size, fragment, fragments);
  if (!isWhole) throw invalid('is not as long as its fragment');
  if (!isWithin(values, MAX_FIXED_POINT_VALUE)) throw invalid('is out of bounds');
  return { origin, samples, fragment, fragments, values };
}

export function maxModelBytes(size: number): number {
  return ENVELOPE_BYTES + Int32Array.BYTES_PER_ELEMENT * size;
}

export function fragmentLength(size: number, fragment: number, fragments: number): number {
  return Math.ceil((size - fragment) / fragments);
}

function invalid(problem: string): MurmurError {
  return new MurmurError({ code: 'MESSAGE_INVALID', message: 'part of a model', field: 'values', problem });
}
