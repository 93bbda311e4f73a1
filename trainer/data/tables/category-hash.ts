import { crc32 } from 'node:zlib';
import { folded, normalized } from './spellings.ts';

const PLAIN_NUMBER = /^-?\d{1,21}(\.\d+)?$/;
const LOWERCASE_ASCII = /^[ -@[-~]*$/;
/** Odd constants for Knuth's multiplicative hashing. Two categories rarely share all of their buckets. */
export const MULTIPLIERS = [0x9e3779b1, 0x85ebca6b, 0xc2b2ae35];

/** Tells other frameworks how to encode a hashed column. Model files depend on every step. */
export const HASHED_ENCODING =
  'a hashed column has one input per entry of "hashes", then "buckets" inputs; ' +
  'a value is hashed as the CRC-32 of its UTF-8 bytes, after NFKC, removing zero-width characters, collapsing whitespace, ' +
  'converting to upper and then lower case unless caseSensitive is set, and writing a number in its shortest form; ' +
  'a value whose hash is not listed adds 1 to bucket floor((hash * m mod 2^32) * buckets / 2^32) ' +
  `for each m of ${MULTIPLIERS.join(', ')}`;

/** Returns 32 bits that identify a category, however it is spelled. 02139, 2139 and 2139.0 are one category. */
export function categoryHash(text: string, caseSensitive: boolean): number {
  const key = caseSensitive ? normalized(text) : folded(text);
  return crc32(PLAIN_NUMBER.test(key) ? String(Number(key)) : key);
}

/** Returns a category's hashes without and with regard to case. */
export function categoryHashes(text: string): [number, number] {
  const hash = categoryHash(text, true);
  return [LOWERCASE_ASCII.test(text) ? hash : categoryHash(text, false), hash];
}

/** Adds a category to its buckets, which are the `buckets` values of `into` from `offset` on. */
export function addToBuckets(hash: number, buckets: number, into: Float32Array, offset: number): void {
  for (const multiplier of MULTIPLIERS) {
    into[offset + Math.floor(((Math.imul(hash, multiplier) >>> 0) * buckets) / 2 ** 32)]! += 1;
  }
}
