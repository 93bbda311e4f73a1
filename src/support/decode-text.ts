import { analyse } from 'chardet';
import { tryOrNull } from './try-or-null.ts';

/** Number of leading bytes by which `detectEncoding` recognizes UTF-16. */
export const ENCODING_HEAD_BYTES = 4;
/** chardet takes 0.3 s per megabyte, so it gets only this many bytes more, of those that are not ASCII. */
const SAMPLE_BYTES = 1024;

const UNICODE = ['utf-8', 'utf-16le', 'utf-16be'] as const;
export type TextEncoding = (typeof UNICODE)[number] | 'windows-1252';

/**
 * Returns the form of Unicode that the start of a text file is in, with or without a byte-order mark.
 *
 * @param defaultEncoding the result for other bytes. A few accents are too little evidence to tell code pages apart.
 */
export function detectEncoding(head: Uint8Array, defaultEncoding: TextEncoding = 'utf-8'): TextEncoding {
  const rest = Buffer.from(head.subarray(ENCODING_HEAD_BYTES)).toString('latin1');
  const accents = rest.replace(/[\0-\x7f]+/g, ' ').slice(0, SAMPLE_BYTES);
  const sample = Buffer.concat([head.subarray(0, ENCODING_HEAD_BYTES), Buffer.from(accents, 'latin1')]);
  const matches = analyse(sample).flatMap(({ name }) => UNICODE.filter((form) => form === name.toLowerCase()));
  return matches[0] ?? defaultEncoding;
}

/** Decodes a text file and strips its byte-order mark. Returns null if it is not valid UTF-8 or UTF-16. */
export function decodeText(bytes: Uint8Array): string | null {
  return tryOrNull(() => new TextDecoder(detectEncoding(bytes), { fatal: true }).decode(bytes));
}
