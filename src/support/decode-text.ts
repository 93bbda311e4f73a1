/** Number of leading bytes that `detectEncoding` needs. */
export const ENCODING_HEAD_BYTES = 4;

export type TextEncoding = 'utf-8' | 'utf-16le' | 'utf-16be';

/**
 * Detects the encoding of a text file from its first bytes. Windows tools save UTF-16, usually with a byte-order mark.
 * Without a mark, UTF-16 is recognized by the zero byte in the first character, which is always ASCII in JSON.
 */
export function detectEncoding(head: Uint8Array): TextEncoding {
  const [first, second] = head;
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  if (first === 0xfe && second === 0xff) return 'utf-16be';
  if (head.length < 2) return 'utf-8';
  if (first !== 0 && second === 0) return 'utf-16le';
  return first === 0 && second !== 0 ? 'utf-16be' : 'utf-8';
}

/** Decodes a text file and strips its byte-order mark. Returns null if it is not valid UTF-8 or UTF-16. */
export function decodeText(bytes: Uint8Array): string | null {
  try {
    return new TextDecoder(detectEncoding(bytes), { fatal: true }).decode(bytes);
  } catch {
    return null;
  }
}
