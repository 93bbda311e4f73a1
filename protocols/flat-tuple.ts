import { Packr } from 'msgpackr';
import { tryOrNull } from '../src/support/try-or-null.ts';

/** Plain msgpack, without msgpackr's records or references, so that any msgpack library can read the bytes. */
const packr = new Packr({ useRecords: false, structuredClone: false });

/**
 * Encodes a list of numbers, nulls, strings, byte strings and nested lists as msgpack. The result owns its buffer, so
 * it can be transferred to another thread.
 */
export function packTuple(fields: readonly unknown[]): Uint8Array {
  // Copy the result, because msgpackr returns a view into a shared pool.
  return new Uint8Array(packr.pack(fields));
}

/** Byte strings at least this long are passed by reference, because copying costs more than an extra piece. */
const LONG_BYTES = 2 ** 12;
/** Maximum size of a list header, a byte string header or an integer. */
const MAX_HEADER_BYTES = 5;

/**
 * Like `packTuple`, but only for unsigned 32-bit integers and byte strings, and returns pieces to be concatenated. Each
 * long byte string is a piece of its own and is not copied. This is a hot path (every update is packed once per
 * receiver), so it bypasses msgpackr.
 */
export function packTuplePieces(fields: readonly (number | Uint8Array)[]): Uint8Array[] {
  const isSeparatePiece = (field: number | Uint8Array) => typeof field !== 'number' && field.length >= LONG_BYTES;
  let capacity = MAX_HEADER_BYTES;
  for (const field of fields)
    capacity += MAX_HEADER_BYTES + (typeof field === 'number' || isSeparatePiece(field) ? 0 : field.length);
  const packed = new Uint8Array(capacity);
  const pieces: Uint8Array[] = [];
  let from = 0;
  let at = writeListHeader(packed, fields.length);
  for (const field of fields) {
    if (typeof field === 'number') {
      at = writeCount(packed, at, field);
      continue;
    }
    at = writeTypedInteger(packed, at, 0xc4, field.length);
    if (isSeparatePiece(field)) {
      pieces.push(packed.subarray(from, at), field);
      from = at;
    } else {
      packed.set(field, at);
      at += field.length;
    }
  }
  if (at > from) pieces.push(packed.subarray(from, at));
  return pieces;
}

function writeListHeader(into: Uint8Array, length: number): number {
  if (length >= 16) {
    into[0] = 0xdc;
    return writeBigEndian(into, 1, length, 2);
  }
  into[0] = 0x90 | length;
  return 1;
}

function writeCount(into: Uint8Array, at: number, count: number): number {
  if (count >= 0x80) return writeTypedInteger(into, at, 0xcc, count);
  into[at] = count;
  return at + 1;
}

/** Writes a type byte and `value` in 1, 2 or 4 bytes. `first` is the type byte of the 1-byte variant. */
function writeTypedInteger(into: Uint8Array, at: number, first: number, value: number): number {
  const size = value < 2 ** 8 ? 0 : value < 2 ** 16 ? 1 : 2;
  into[at] = first + size;
  return writeBigEndian(into, at + 1, value, 1 << size);
}

function writeBigEndian(into: Uint8Array, at: number, value: number, bytes: number): number {
  for (let i = 0; i < bytes; i++) into[at + i] = value >>> (8 * (bytes - 1 - i));
  return at + bytes;
}

/** Maximum list nesting, including the outer tuple. The deepest case is an entry of a version vector in a message. */
const MAX_DEPTH = 3;

/**
 * Decodes the output of `packTuple`. Returns null for any other input.
 *
 * msgpackr would build whatever the bytes describe (maps, records, extensions, deep nesting), so the input is validated
 * first. It must be exactly one complete list with at most `maxTokens` values (lists count as values) and at most
 * `MAX_DEPTH` levels. Byte strings in the result are views of `bytes`.
 */
export function unpackTuple(bytes: Uint8Array, maxTokens: number): unknown[] | null {
  if (!isTuple(bytes, maxTokens)) return null;
  return tryOrNull(() => packr.unpack(bytes));
}

/** Validates the structure of `bytes`, stopping at the first invalid byte. */
function isTuple(bytes: Uint8Array, maxTokens: number): boolean {
  /** Number of values remaining in each open list, innermost last. */
  const remaining = new Uint16Array(MAX_DEPTH);
  let depth = 0;
  let at = 0;
  for (let tokens = 0; tokens < maxTokens; tokens++) {
    const values = listLength(bytes, at);
    at += tokenLength(bytes, at);
    // Each announced list item needs at least one byte.
    if (!(at + Math.max(0, values) <= bytes.length)) return false;
    if (depth > 0) remaining[depth - 1]!--;
    else if (values < 0) return false;
    if (values > 0) {
      if (depth === MAX_DEPTH) return false;
      remaining[depth++] = values;
    }
    while (depth > 0 && remaining[depth - 1] === 0) depth--;
    if (depth === 0) return at === bytes.length;
  }
  return false;
}

/** Returns the length of the list whose header is at `at`, or -1 if no list starts there. */
function listLength(bytes: Uint8Array, at: number): number {
  const kind = bytes[at]!;
  if (kind >= 0x90 && kind <= 0x9f) return kind & 0x0f;
  return kind === 0xdc ? bigEndian(bytes, at + 1, 2) : -1;
}

/** Returns the size in bytes of the token at `at` (for a list, only its header), or NaN for a forbidden type. */
function tokenLength(bytes: Uint8Array, at: number): number {
  const kind = bytes[at]!;
  if (kind <= 0x7f || kind >= 0xe0) return 1; // small integer
  if (kind >= 0x90 && kind <= 0x9f) return 1; // list of up to 15
  if (kind >= 0xa0 && kind <= 0xbf) return 1 + (kind & 0x1f); // text of up to 31
  switch (kind) {
    case 0xc0: // null
      return 1;
    case 0xcc: // uint8
    case 0xd0: // int8
      return 2;
    case 0xcd: // uint16
    case 0xd1: // int16
    case 0xdc: // list of up to 65,535
      return 3;
    case 0xce: // uint32
    case 0xd2: // int32
      return 5;
    case 0xcb: // float64
      return 9;
    case 0xc4: // byte string
    case 0xd9: // text
      return 2 + bigEndian(bytes, at + 1, 1);
    case 0xc5:
    case 0xda:
      return 3 + bigEndian(bytes, at + 1, 2);
    case 0xc6:
      return 5 + bigEndian(bytes, at + 1, 4);
    default:
      return Number.NaN;
  }
}

/** Reads a big-endian unsigned integer. Returns NaN if the input is too short. */
export function bigEndian(bytes: Uint8Array, at: number, length: number): number {
  let value = 0;
  for (let i = at; i < at + length; i++) value = value * 256 + bytes[i]!;
  return value;
}
