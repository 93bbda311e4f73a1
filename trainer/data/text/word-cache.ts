import { countProgress } from '../../../src/support/progress.ts';

/** These limits keep the cache within about ten megabytes. It is emptied when it is full. */
const MAX_WORDS = 2 ** 16;
const MAX_WORD_LENGTH = 32;
/** Progress is counted in steps of this many words, and not at all for the short texts of single windows. */
const COUNTED_WORDS = 2 ** 14;

type Tokenize = (words: string[]) => string[];

/** Remembers the tokens of each word. `tokenize` must treat the words independently. */
export function withWordCache(tokenize: Tokenize): Tokenize {
  const cache = new Map<string, readonly string[]>();
  const learn = (word: string) => {
    const tokens = tokenize([word]);
    if (cache.size === MAX_WORDS) cache.clear();
    if (word.length <= MAX_WORD_LENGTH) cache.set(word, tokens);
    return tokens;
  };
  return (words) => {
    using progress = words.length > COUNTED_WORDS ? countProgress('tokenizing the text', 'word', words.length) : null;
    const tokens: string[] = [];
    for (let first = 0; first < words.length; first += COUNTED_WORDS) {
      const some = words.slice(first, first + COUNTED_WORDS);
      for (const word of some) for (const token of cache.get(word) ?? learn(word)) tokens.push(token);
      progress?.advance(some.length);
    }
    return tokens;
  };
}
