import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { benchmarks } from '../../benchmarks/benchmarks.ts';
import { withBlock } from '../../benchmarks/blocks.ts';
import { jsonLines } from '../../benchmarks/commands.ts';

test.each(benchmarks.filter(({ page }) => page))('$page has a block for $name', ({ name, page }) => {
  const text = readFileSync(new URL(`../../${page}`, import.meta.url), 'utf8');
  expect(() => withBlock(text, name, '')).not.toThrow();
});

test('the default benchmarks take at most 90 minutes', () => {
  expect(
    benchmarks.filter(({ isOptional }) => !isOptional).reduce((sum, { minutes }) => sum + minutes, 0),
  ).toBeLessThanOrEqual(90);
});

test('replacing a block keeps the rest of the page', () => {
  const markdown = withBlock('a\n<!-- x -->\nold\n<!-- end of x -->\nb', 'x', 'new');
  expect(markdown).toBe('a\n<!-- x -->\nnew\n<!-- end of x -->\nb');
  expect(() => withBlock('a', 'x', 'new')).toThrow('no block x');
});

test('JSON lines are read with or without the prefix of murmur exec', () => {
  expect(jsonLines('loading\n{"a": 1}\n[3] {"a": 2}\nsent 2 MB\n')).toEqual([{ a: 1 }, { a: 2 }]);
});
