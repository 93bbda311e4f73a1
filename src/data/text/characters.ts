import type { Tokenizer } from './tokenizer.ts';

/** Stands for every character that has no token of its own. */
export const UNKNOWN = '\u{FFFD}';
/** Of Unicode. A table of them all is a hundred times as fast as a map, and texts have millions of characters. */
const CODE_POINTS = 0x110000;

/** One token a character, numbered as they stand in `characters`. */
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
 * The characters of some text in the order of their code points, as nanoGPT numbers them.
 *
 * @param whole whether the pieces are all of the text: else there may be other characters, and one stands for them
 * @param most the rarest go where there are more
 */
export function charactersOf(pieces: Iterable<string>, whole: boolean, most: number): string {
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
  if (whole && counts[unknown] === 0 && seen.length <= most) return String.fromCodePoint(...seen);
  const frequent = seen.sort((a, b) => counts[b]! - counts[a]!).slice(0, most - 1);
  return String.fromCodePoint(...[...frequent, unknown].sort((a, b) => a - b));
}
