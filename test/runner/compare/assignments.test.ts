import { expect, test } from 'vitest';
import * as z from 'zod';
import { parseAssignments } from '../../../runner/compare/assignments.ts';
import { variantsOf, withRanges } from '../../../runner/compare/variants.ts';
import { parseAssignment } from '../../../src/config/overrides.ts';

const schema = z.object({
  seed: z.int(),
  peers: z.int(),
  rank: z.int().min(1).max(64),
  momentum: z.number().min(0).lt(1),
  rate: z.number().gt(0),
  sizes: z.union([z.number(), z.array(z.number())]),
  word: z.string(),
  parameters: z.record(z.string(), z.union([z.number(), z.boolean(), z.string()])),
});
const parsed = (...texts: string[]) =>
  parseAssignments({ schema, parse: (text) => parseAssignment(schema, text) }, texts);

test.each([
  ['word=a:b', { system: null, path: 'word', values: ['a:b'] }],
  ['low.rank:rank=1, 2,2', { system: 'low.rank', path: 'rank', values: [1, 2] }],
  ['parameters.x=true,1e-3,a', { values: [true, 0.001, 'a'] }],
  ['sizes=1,2', { values: ['1,2'] }],
  ['word=,', { values: [','] }],
  ['word=1..2', { values: ['1..2'] }],
  ['rank=2..8', { range: { low: 2, high: 8, scale: 'log', isWhole: true, min: 1, max: 64 } }],
  ['momentum=0..0.9', { range: { scale: 'linear', isWhole: false, min: 0, max: 0.95 } }],
  ['parameters.x=-1.0...5', { range: { low: -1, high: 0.5, scale: 'linear', isWhole: false } }],
  ['parameters.x=20..80', { range: { isWhole: true } }],
])('parses %s', (text, expected) => {
  expect(parsed(text)).toMatchObject([expected]);
});

test('a positive range has no lower bound', () => {
  expect(parsed('rate=1e-4..1e-2')).toEqual([
    { system: null, path: 'rate', range: { low: 1e-4, high: 0.01, scale: 'log', isWhole: false } },
  ]);
});

test.each([
  ['rate=2..1', 'is not a range'],
  ['rate=1..1e999', 'is not a range'],
  ['rank=1.5..4', 'takes whole numbers'],
  ['seed=1,2', 'the same target and seeds'],
  ['ako:seed=1', 'the same target and seeds'],
  ['peers=2,4', 'list its values in --peers'],
  ['rnak=1,2', 'did you mean rank?'],
])('refuses %s', (text, problem) => {
  expect(() => parsed(text)).toThrow(problem);
});

test("lists combine, and a system's own assignment replaces a common one and its strategy's range", () => {
  const own = { rate: { low: 1, high: 2 }, momentum: { low: 0.5, high: 0.9 } };
  const variants = variantsOf(parsed('a:rate=3', 'rate=1..9', 'rank=1,2', 'word=x,y', 'b:rank=4'), 'a', () => true).map(
    (variant) => withRanges(variant, own, own),
  );
  expect(variants.map(({ swept }) => Object.values(swept).join(''))).toEqual(['1x', '1y', '2x', '2y']);
  expect([variants[0]!.parameters, variants[0]!.ranges]).toEqual([
    { rate: 3, rank: 1, word: 'x' },
    { momentum: own.momentum },
  ]);
});
