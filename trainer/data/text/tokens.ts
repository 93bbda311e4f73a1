import * as z from 'zod';
import { characterTokenizer } from './characters.ts';
import type { Tokenizer } from './tokenizer.ts';
import { jsonTokenizer } from './tokenizer-json.ts';

/** The maximum size of a character vocabulary. It is enough for Chinese. */
export const MAX_CHARACTERS = 8192;
/** The maximum size of a tokenizer.json. One with 250,000 tokens takes 17 MB. */
export const MAX_TOKENIZER_BYTES = 2 ** 25;

/** A self-contained description of a tokenizer, as stored in a model file. */
export const tokensSchema = z.discriminatedUnion('kind', [
  /** Character-level tokens, listed in token order. If U+FFFD is present, it replaces all other characters. */
  z.strictObject({
    kind: z.literal('characters'),
    characters: z
      .string()
      .min(1)
      .max(2 * MAX_CHARACTERS),
  }),
  /** One token per UTF-8 byte. */
  z.strictObject({ kind: z.literal('bytes') }),
  /** The content of a `tokenizer.json`. */
  z.strictObject({ kind: z.literal('tokenizer'), json: z.string().max(MAX_TOKENIZER_BYTES) }),
]);
export type Tokens = z.output<typeof tokensSchema>;

/** Creates the tokenizer that `tokens` describes. Throws CONFIG_INVALID if a tokenizer.json cannot be used. */
export function tokenizerOf(tokens: Tokens): Tokenizer {
  if (tokens.kind === 'characters') return characterTokenizer(tokens.characters);
  return tokens.kind === 'bytes' ? byteTokenizer : jsonTokenizer(tokens.json);
}

const byteTokenizer: Tokenizer = {
  vocabulary: 256,
  encode: (text) => Buffer.from(text),
  decode: (tokens) => Buffer.from(Uint8Array.from(tokens)).toString(),
  knows: () => true,
  joinsCharacters: false,
};
