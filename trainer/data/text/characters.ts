import { countProgress } from '../../../src/support/progress.ts';
import type { Tokenizer } from './tokenizer.ts';

/** The replacement for characters that are not in the vocabulary. */
export const UNKNOWN = '\u{FFFD}';
/** The number of Unicode code points. A lookup table of this size is a hundred times faster than a `Map`. */
const CODE_POINTS = 0x110000;
const FIRST_SURROGATE = 0xd800;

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
        const point = codePointIn(text, at);
        if (point > 0xffff) at++;
        const token = tokenOf[point]!;
        if (token >= 0) tokens[count++] = token;
      }
      return tokens.subarray(0, count);
    },
    decode: (tokens) => Array.from(tokens, (token) => known[token] ?? '').join(''),
    knows: (character) => known[tokenOf[character.codePointAt(0)!]!] === character,
    joinsCharacters: false,
  };
}

/** This is several times faster than calling `codePointAt` for every character. */
function codePointIn(text: string, at: number): number {
  const unit = text.charCodeAt(at);
  return unit < FIRST_SURROGATE ? unit : text.codePointAt(at)!;
}

/** How often each character occurs in a text, in the order of their code points. */
export type CharacterCounts = ReadonlyMap<string, number>;

export function countCharacters(pieces: Iterable<string>): CharacterCounts {
  const counts = new Float64Array(CODE_POINTS);
  using progress = countProgress('reading the text', 'character');
  for (const piece of pieces) {
    addCounts(piece, counts);
    progress.advance(piece.length);
  }
  const seen = new Map<string, number>();
  for (let point = 0; point < CODE_POINTS; point++) {
    if (counts[point]! > 0) seen.set(String.fromCodePoint(point), counts[point]!);
  }
  return seen;
}

function addCounts(text: string, counts: Float64Array): void {
  for (let at = 0; at < text.length; at++) {
    const point = codePointIn(text, at);
    if (point > 0xffff) at++;
    counts[point]!++;
  }
}

/**
 * Builds the character vocabulary of a text, sorted by code point as in nanoGPT.
 *
 * @param isClosed whether to omit `UNKNOWN` if all characters fit
 * @param maxSize the maximum vocabulary size. The rarest characters are dropped to fit it.
 */
export function charactersOf(counts: CharacterCounts, isClosed: boolean, maxSize: number): string {
  const seen = [...counts.keys()].filter((character) => character !== UNKNOWN);
  if (isClosed && !counts.has(UNKNOWN) && seen.length <= maxSize) return seen.join('');
  const frequent = seen.sort((a, b) => counts.get(b)! - counts.get(a)!).slice(0, maxSize - 1);
  return [...frequent, UNKNOWN].sort((a, b) => a.codePointAt(0)! - b.codePointAt(0)!).join('');
}
