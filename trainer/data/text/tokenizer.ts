/** Converts between text and token IDs, which range from 0 to `vocabulary - 1`. */
export interface Tokenizer {
  readonly vocabulary: number;
  /**
   * Adds no special tokens. Characters outside the vocabulary become the unknown token, or are dropped if there is
   * none.
   */
  encode(text: string): ArrayLike<number>;
  decode(tokens: ArrayLike<number>): string;
  /** Whether a character can be encoded without loss. */
  knows(character: string): boolean;
  /** Whether a token can span several characters. If so, cutting a text inside a word changes the tokens. */
  readonly joinsCharacters: boolean;
}
