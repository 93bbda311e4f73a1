import { Tokenizer as HubTokenizer } from '@huggingface/tokenizers';
import { configError } from '../../../src/support/errors.ts';
import type { Tokenizer } from './tokenizer.ts';
import { correctTokenizer } from './tokenizer-corrections.ts';

/** Creates a tokenizer from the content of a Hugging Face `tokenizer.json`. Throws CONFIG_INVALID. */
export function jsonTokenizer(json: string): Tokenizer {
  const tokenizer = read(json);
  let last = 0;
  for (const token of tokenizer.get_vocab(true).values()) last = Math.max(last, token);
  let alphabet: ReadonlySet<string> | undefined;
  return {
    vocabulary: last + 1,
    encode: (text) => (text === '' ? [] : encode(tokenizer, text)),
    decode(tokens) {
      // A model can output IDs that are not in the vocabulary.
      const known = Array.from(tokens).filter((token) => tokenizer.id_to_token(token) !== undefined);
      return known.length === 0 ? '' : tokenizer.decode(known, { clean_up_tokenization_spaces: false });
    },
    knows(character) {
      alphabet ??= alphabetOf(tokenizer);
      return isEncodable(tokenizer, alphabet, character);
    },
    joinsCharacters: true,
  };
}

/** Returns the characters that occur in any token. */
function alphabetOf(tokenizer: HubTokenizer): Set<string> {
  const alphabet = new Set<string>();
  for (const token of tokenizer.get_vocab(true).keys()) for (const character of token) alphabet.add(character);
  return alphabet;
}

/** A character is lost if no token contains it, and if it becomes the unknown token or is a letter that is dropped. */
function isEncodable(tokenizer: HubTokenizer, alphabet: ReadonlySet<string>, character: string): boolean {
  const normalized = tokenizer.normalizer?.normalize(character) ?? character;
  if ([...normalized.trim()].every((each) => alphabet.has(each))) return true;
  const { ids } = tokenizer.encode(character, { add_special_tokens: false });
  return ids.length === 0 ? !/\p{L}/u.test(character) : ids.every((id: number) => id !== tokenizer.model?.unk_token_id);
}

/** Throws CONFIG_INVALID, as Python does, if the text needs an unknown token and the vocabulary has none. */
function encode(tokenizer: HubTokenizer, text: string): number[] {
  const { ids, tokens } = tokenizer.encode(text, { add_special_tokens: false });
  const missing = ids.findIndex((id: unknown) => typeof id !== 'number');
  if (missing < 0) return ids;
  const token = JSON.stringify(tokens[missing]?.slice(0, 40));
  throw configError(
    'data.tokens',
    `the text needs the token ${token}, which is not in the vocabulary of the tokenizer.json`,
    'save the tokenizer with an unknown token (unk_token) that is in its vocabulary',
  );
}

function read(json: string): HubTokenizer {
  try {
    const config = JSON.parse(json);
    const tokenizer = new HubTokenizer(config, {});
    correctTokenizer(tokenizer, config);
    tokenizer.encode('a b');
    return tokenizer;
  } catch (error) {
    throw configError(
      'data.tokens',
      `the tokenizer.json cannot be used (${error instanceof Error ? error.message : error})`,
      `use "characters", "bytes" or a file that was saved by Hugging Face's tokenizers library`,
    );
  }
}
