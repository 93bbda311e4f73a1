import { expect, test } from 'vitest';
import { jsonTokenizer } from '../../../../trainer/data/text/tokenizer-json.ts';

const defaults = { added_tokens: [], normalizer: null, pre_tokenizer: null, post_processor: null, decoder: null };
const tokenizerOf = (config: object) => jsonTokenizer(JSON.stringify({ ...defaults, ...config }));

// The expected ids are those of tokenizers 0.22 for Python.
test.each<[string, object, string, number[]]>([
  [
    'unknown words of WordLevel',
    {
      model: { type: 'WordLevel', unk_token: '[UNK]', vocab: { '[UNK]': 0, cat: 1, sat: 2 } },
      pre_tokenizer: { type: 'Whitespace' },
    },
    'cat dog sat zebra',
    [1, 0, 2, 0],
  ],
  [
    'words beyond ASCII',
    {
      model: { type: 'WordLevel', unk_token: '[UNK]', vocab: { '[UNK]': 0, café: 1, мир: 2, '!': 3 } },
      pre_tokenizer: { type: 'Whitespace' },
    },
    'café мир!',
    [1, 2, 3],
  ],
  [
    'Metaspace',
    {
      model: { type: 'WordLevel', unk_token: '[UNK]', vocab: { '[UNK]': 0, '▁a': 1, '▁b': 2 } },
      pre_tokenizer: { type: 'Metaspace', replacement: '▁', prepend_scheme: 'always', split: true },
    },
    'a b',
    [1, 2],
  ],
  [
    'punctuation',
    {
      model: { type: 'WordLevel', unk_token: '[UNK]', vocab: { '[UNK]': 0, a: 1, '.': 2, '...': 3 } },
      pre_tokenizer: { type: 'Punctuation', behavior: 'Isolated' },
    },
    'a...',
    [1, 2, 2, 2],
  ],
  [
    'digits beyond ASCII',
    {
      model: { type: 'WordLevel', unk_token: '[UNK]', vocab: { '[UNK]': 0, a: 1, '٣': 2, '٤': 3 } },
      pre_tokenizer: { type: 'Digits', individual_digits: true },
    },
    'a٣٤',
    [1, 2, 3],
  ],
  [
    'Split with Removed',
    {
      model: {
        type: 'WordLevel',
        unk_token: '[UNK]',
        vocab: { '[UNK]': 0, a: 1, b: 2, '-': 3, 'a-': 4, '-b': 5, '--': 6 },
      },
      pre_tokenizer: { type: 'Split', pattern: { String: '-' }, behavior: 'Removed', invert: false },
    },
    'a--b',
    [1, 2],
  ],
  [
    'Split with MergedWithPrevious',
    {
      model: {
        type: 'WordLevel',
        unk_token: '[UNK]',
        vocab: { '[UNK]': 0, a: 1, b: 2, '-': 3, 'a-': 4, '-b': 5, '--': 6 },
      },
      pre_tokenizer: { type: 'Split', pattern: { String: '-' }, behavior: 'MergedWithPrevious', invert: false },
    },
    'a--b',
    [4, 3, 2],
  ],
  [
    'Split with MergedWithNext',
    {
      model: {
        type: 'WordLevel',
        unk_token: '[UNK]',
        vocab: { '[UNK]': 0, a: 1, b: 2, '-': 3, 'a-': 4, '-b': 5, '--': 6 },
      },
      pre_tokenizer: { type: 'Split', pattern: { String: '-' }, behavior: 'MergedWithNext', invert: false },
    },
    'a--b',
    [1, 3, 5],
  ],
  [
    'Split with Contiguous',
    {
      model: {
        type: 'WordLevel',
        unk_token: '[UNK]',
        vocab: { '[UNK]': 0, a: 1, b: 2, '-': 3, 'a-': 4, '-b': 5, '--': 6 },
      },
      pre_tokenizer: { type: 'Split', pattern: { String: '-' }, behavior: 'Contiguous', invert: false },
    },
    'a--b',
    [1, 6, 2],
  ],
  [
    'BPE with a prefix',
    {
      model: {
        type: 'BPE',
        unk_token: '[UNK]',
        vocab: { '[UNK]': 0, a: 1, '##a': 2, '##b': 3, ab: 4 },
        merges: [['a', '##b']],
        continuing_subword_prefix: '##',
      },
      pre_tokenizer: { type: 'Whitespace' },
    },
    'abab',
    [4, 2, 3],
  ],
  [
    'fused unknown tokens',
    {
      model: { type: 'BPE', unk_token: '[UNK]', vocab: { '[UNK]': 0, a: 1 }, merges: [], fuse_unk: true },
      pre_tokenizer: { type: 'Whitespace' },
    },
    'axy za',
    [1, 0, 0, 1],
  ],
  [
    'Unigram with byte fallback',
    {
      model: {
        type: 'Unigram',
        unk_id: 0,
        byte_fallback: true,
        vocab: [
          ['<unk>', 0],
          ['a', -1],
          ['<0xC3>', -9],
          ['<0xA9>', -9],
        ],
      },
    },
    'aé',
    [1, 2, 3],
  ],
  [
    'a final sigma',
    {
      model: { type: 'WordLevel', unk_token: '[UNK]', vocab: { '[UNK]': 0, οδοσ: 1, οδος: 2 } },
      normalizer: { type: 'Lowercase' },
    },
    'ΟΔΟΣ',
    [1],
  ],
  [
    'a single-word added token',
    {
      model: { type: 'WordLevel', unk_token: '[UNK]', vocab: { '[UNK]': 0, sing: 1 } },
      pre_tokenizer: { type: 'Whitespace' },
      added_tokens: [
        { id: 2, content: 'ing', single_word: true, lstrip: false, rstrip: false, normalized: false, special: false },
      ],
    },
    'sing ing',
    [1, 2],
  ],
])('gives the ids of the Python library for %s', (_, config, text, ids) => {
  expect(Array.from(tokenizerOf(config).encode(text))).toEqual(ids);
});

test('names a word that has no token if the vocabulary has no unknown token', () => {
  const { encode } = tokenizerOf({ model: { type: 'WordLevel', unk_token: '[UNK]', vocab: { cat: 0 } } });
  expect(() => encode('zebra')).toThrow('data.tokens: the text needs the token "zebra"');
});
