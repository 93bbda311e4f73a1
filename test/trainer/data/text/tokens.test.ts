import { expect, test } from 'vitest';
import { charactersOf, countCharacters } from '../../../../trainer/data/text/characters.ts';
import { tokenizerOf, tokensSchema } from '../../../../trainer/data/text/tokens.ts';
import { failureOf } from '../../../support/failures.ts';
import { smallTokenizer } from '../../../support/small-tokenizer.ts';

const TEXT = 'the cat and the dog, then é 漢 😀!\n\nthe end<|endoftext|>and';

test('every tokenizer round-trips text when it is rebuilt from its stored form', () => {
  const all = [
    { kind: 'characters', characters: charactersOf(countCharacters([TEXT]), true, 100) },
    { kind: 'bytes' },
    { kind: 'tokenizer', json: smallTokenizer() },
  ];
  for (const tokens of all) {
    const { vocabulary, encode, decode } = tokenizerOf(tokensSchema.parse(JSON.parse(JSON.stringify(tokens))));
    const encoded = Array.from(encode(TEXT));
    expect(Math.max(...encoded)).toBeLessThan(vocabulary);
    expect(decode(encoded)).toBe(TEXT);
    expect([decode([]), encode('').length]).toEqual(['', 0]);
  }
});

test('characters are numbered by their code points', () => {
  const characters = charactersOf(countCharacters(['b😀', 'aab\n']), true, 100);
  expect(characters).toBe('\nab😀');
  const { vocabulary, encode, decode } = tokenizerOf({ kind: 'characters', characters });
  expect(vocabulary).toBe(4);
  expect([...(encode('😀 ab') as Uint16Array)]).toEqual([3, 1, 2]);
  expect(decode([3, 0])).toBe('😀\n');
});

test('rare and unseen characters become the unknown character', () => {
  expect(charactersOf(countCharacters(['aaabbc']), true, 2)).toBe('a\u{FFFD}');
  const { encode } = tokenizerOf({ kind: 'characters', characters: charactersOf(countCharacters(['ba']), false, 100) });
  expect([...(encode('abc') as Uint16Array)]).toEqual([0, 1, 2]);
});

test("a tokenizer.json cuts as Hugging Face's own library does", () => {
  const { encode } = tokenizerOf({ kind: 'tokenizer', json: smallTokenizer() });
  // The expected IDs come from Python's tokenizers 0.22 with the same file.
  const expected = [257, 32, 99, 97, 116, 261, 258, 32, 100, 111, 103, 44, 258, 110, 32, 195, 169];
  expect(Array.from(encode('the cat and the dog, then é'))).toEqual(expected);
});

test('an invalid tokenizer.json is refused with the field name', async () => {
  for (const json of ['{}', '{"model":{"type":"BPE"}}', '[]', 'null']) {
    const { failure } = await failureOf(() => tokenizerOf({ kind: 'tokenizer', json }), 'CONFIG_INVALID');
    expect(failure).toMatchObject({ field: 'data.tokens' });
  }
});
