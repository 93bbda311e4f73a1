/** Text as numbers below `vocabulary`, and back. */
export interface Tokenizer {
  readonly vocabulary: number;
  /** Without marks of beginning or end. What has no token is left out, or becomes the one for all such. */
  encode(text: string): ArrayLike<number>;
  decode(tokens: ArrayLike<number>): string;
  /** Whether a character has a token of its own, or several that tell it from others. */
  knows(character: string): boolean;
  /** Whether a token may stand for several characters: text that is cut within a word then gives other tokens. */
  readonly joinsCharacters: boolean;
}
