import type { Tokenizer } from './tokenizer.ts';

/** The replacement for characters that are not in the vocabulary. */
export const UNKNOWN = '\u{FFFD}';
/** The number of Unicode code points. A lookup table of this size is a hundred times faster than a `Map`. */
const CODE_POINTS = 0x110000;

/** Returns a character-level tokenizer. Each character's token ID is its position in `characters`. */
export function characterTokenizer(characters: string): Tokenizer {
  const known = [...characters];
  const tokenOf = new Int16Array(CODE_POINTS).fill(known.indexOf(UNKNOWN));
  for (const [token, character] of known.entries()) tokenOf[character.codePointAt(0)!] = token;
  return {
    vocabulary: known.length,
    encode(text) {
      const tokens = new Uint16Array(text.length);
      let count = 0;
      for (let at = 0; at < text.length; at++) {
        const point = text.codePointAt(at)!;
        if (point > 0xffff) at++;
        const token = tokenOf[point]!;
        if (token >= 0) tokens[count++] = token;
      }
      return tokens.subarray(0, count);
    },
    decode: (tokens) => Array.from(tokens, (token) => known[token] ?? '').join(''),
    knows: (character) => known.includes(character),
    joinsCharacters: false,
  };
}

/**
 * Builds the character vocabulary of a text, sorted by code point as in nanoGPT.
 *
 * @param whole whether `pieces` cover the entire text. If not, `UNKNOWN` is added for characters that were not seen.
 * @param maxSize the maximum vocabulary size. The rarest characters are dropped to fit it.
 */
export function charactersOf(pieces: Iterable<string>, whole: boolean, maxSize: number): string {
  const counts = new Float64Array(CODE_POINTS);
  for (const piece of pieces) {
    for (let at = 0; at < piece.length; at++) {
      const point = piece.codePointAt(at)!;
      if (point > 0xffff) at++;
      counts[point]!++;
    }
  }
  const unknown = UNKNOWN.codePointAt(0)!;
  const seen: number[] = [];
  for (const [point, count] of counts.entries()) if (count > 0 && point !== unknown) seen.push(point);
  if (whole && counts[unknown] === 0 && seen.length <= maxSize) return String.fromCodePoint(...seen);
  const frequent = seen.sort((a, b) => counts[b]! - counts[a]!).slice(0, maxSize - 1);
  return String.fromCodePoint(...[...frequent, unknown].sort((a, b) => a - b));
}
