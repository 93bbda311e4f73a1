import * as z from 'zod';
import { characterTokenizer } from './characters.ts';
import type { Tokenizer } from './tokenizer.ts';
import { jsonTokenizer } from './tokenizer-json.ts';

/** Those of a writing system with a character for each word, as Chinese. */
export const MAX_CHARACTERS = 8192;
/** A tokenizer.json of 250,000 tokens takes 17 MB as published. */
export const MAX_TOKENIZER_BYTES = 2 ** 25;

/** What text is cut into: enough to do it once more, wherever the network goes. */
export const tokensSchema = z.discriminatedUnion('kind', [
  /** In the order of their tokens. U+FFFD stands for all others, where it is among them. */
  z.strictObject({
    kind: z.literal('characters'),
    characters: z
      .string()
      .min(1)
      .max(2 * MAX_CHARACTERS),
  }),
  /** Of UTF-8. */
  z.strictObject({ kind: z.literal('bytes') }),
  /** The content of a `tokenizer.json`. */
  z.strictObject({ kind: z.literal('tokenizer'), json: z.string().max(MAX_TOKENIZER_BYTES) }),
]);
export type Tokens = z.output<typeof tokensSchema>;

/** Throws CONFIG_INVALID where a tokenizer.json cannot be used. */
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
