import { hash } from 'node:crypto';
import type { OriginKey } from '../../src/sum/origin.ts';
import { leb128 } from '../../src/support/bytes.ts';
import { invalidMessage, type MurmurError } from '../../src/support/errors.ts';
import { MAX_COUNT } from '../tuples.ts';
import { ALIAS_BYTES, MAX_DIFFERENCE_BYTES, MAX_FEED_ORIGINS } from './constants.ts';

/** A short identifier for an origin, valid within one subscription: `ALIAS_BYTES` bytes in hexadecimal. */
export type Alias = string & { readonly brand?: 'Alias' };

/**
 * Returns an origin's alias: the truncated SHA-256 of the subscription's salt and the origin. An attacker cannot
 * prepare colliding origins without knowing the salt in advance.
 */
export function aliasOf(origin: OriginKey, salt: number): Alias {
  return hash('sha256', `${salt}/${origin}`, 'hex').slice(0, 2 * ALIAS_BYTES);
}

/** A version vector keyed by alias, sorted by ascending count. */
export type ShortVector = readonly (readonly [Alias, number])[];

/** Encodes each entry as its alias and the difference from the previous count, which usually fits in one byte. */
export function encodeShortVector(vector: ShortVector): Uint8Array {
  const bytes = new Uint8Array(vector.length * (ALIAS_BYTES + MAX_DIFFERENCE_BYTES));
  let end = 0;
  let before = 0;
  for (const [alias, count] of vector) {
    bytes.set(Buffer.from(alias, 'hex'), end);
    end += ALIAS_BYTES;
    for (const byte of leb128(count - before)) bytes[end++] = byte;
    before = count;
  }
  return bytes.subarray(0, end);
}

/** Throws MESSAGE_INVALID. */
export function decodeShortVector(bytes: Uint8Array): ShortVector {
  const vector: [Alias, number][] = [];
  let count = 0;
  for (let at = 0; at < bytes.length;) {
    if (vector.length === MAX_FEED_ORIGINS) throw invalid(`has more than ${MAX_FEED_ORIGINS} origins`);
    const alias = Buffer.from(bytes.subarray(at, at + ALIAS_BYTES)).toString('hex');
    at += ALIAS_BYTES;
    const end = endOfDifference(bytes, at);
    for (let i = at; i < end; i++) count += (bytes[i]! & 0x7f) * 128 ** (i - at);
    if (count > MAX_COUNT) throw invalid(`has a count above ${MAX_COUNT}`);
    vector.push([alias, count]);
    at = end;
  }
  if (new Map(vector).size < vector.length) throw invalid('contains a duplicate origin');
  return vector;
}

/** Returns the offset just past the LEB128 number that starts at `at`. */
function endOfDifference(bytes: Uint8Array, at: number): number {
  for (let i = at; i < Math.min(bytes.length, at + MAX_DIFFERENCE_BYTES); i++) if (bytes[i]! <= 0x7f) return i + 1;
  throw invalid('contains an unterminated number');
}

function invalid(problem: string): MurmurError {
  return invalidMessage('subscription', 'vector', problem);
}
