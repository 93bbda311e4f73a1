import { Tokenizer as HubTokenizer } from '@huggingface/tokenizers';
import { MurmurError } from '../../support/errors.ts';
import type { Tokenizer } from './tokenizer.ts';
import { correctTokenizer } from './tokenizer-corrections.ts';

/** As a `tokenizer.json` cuts text: the format of Hugging Face, which most published language models come with. */
export function jsonTokenizer(json: string): Tokenizer {
  const tokenizer = read(json);
  let last = 0;
  for (const token of tokenizer.get_vocab(true).values()) last = Math.max(last, token);
  return {
    vocabulary: last + 1,
    encode: (text) => (text === '' ? [] : encode(tokenizer, text)),
    decode(tokens) {
      // A network can say numbers that no token has.
      const known = Array.from(tokens).filter((token) => tokenizer.id_to_token(token) !== undefined);
      return known.length === 0 ? '' : tokenizer.decode(known, { clean_up_tokenization_spaces: false });
    },
    // Nearly all fall back to bytes; the others have a token that says so in the text.
    knows: () => true,
    joinsCharacters: true,
  };
}

/** Throws CONFIG_INVALID, as Python does, if the text needs an unknown token and the vocabulary has none. */
function encode(tokenizer: HubTokenizer, text: string): number[] {
  const { ids, tokens } = tokenizer.encode(text, { add_special_tokens: false });
  const missing = ids.findIndex((id: unknown) => typeof id !== 'number');
  if (missing < 0) return ids;
  throw new MurmurError({
    code: 'CONFIG_INVALID',
    field: 'data.tokens',
    problem: `the text needs the token ${JSON.stringify(tokens[missing]?.slice(0, 40))}, which is not in the vocabulary of the tokenizer.json`,
    hint: 'save the tokenizer with an unknown token (unk_token) that is in its vocabulary',
  });
}

function read(json: string): HubTokenizer {
  try {
    const config = JSON.parse(json);
    const tokenizer = new HubTokenizer(config, {});
    correctTokenizer(tokenizer, config);
    tokenizer.encode('a b');
    return tokenizer;
  } catch (error) {
    throw new MurmurError({
      code: 'CONFIG_INVALID',
      field: 'data.tokens',
      problem: `the tokenizer.json cannot be used (${error instanceof Error ? error.message : error})`,
      hint: 'give one that the library tokenizers of Hugging Face has saved, or "characters" or "bytes"',
    });
  }
}
