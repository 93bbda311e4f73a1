import { split } from 'shlex';
import { expect, test } from 'vitest';
import { commandWith } from '../../../runner/compare/command-line.ts';

test.each([
  ['compare a.ts --seeds 2 --fresh', { seeds: '5' }, 'compare a.ts --seeds 5'],
  ['compare a.ts --seeds=2 --set a=1', { seeds: '5', set: 'b=2' }, 'compare a.ts --set a=1 --seeds 5 --set b=2'],
  ['compare --target x=1 -- t.py --target 2', { target: 'x<=1' }, `compare --target 'x<=1' -- t.py --target 2`],
  ['compare a.ts --lengths 1,2 --json --seeds=2', { lengths: false, seeds: false }, 'compare a.ts --json'],
])('%s with %j becomes %s', (args, flags, expected) => {
  expect(split(commandWith(split(args), flags))).toEqual(['murmur', ...split(expected)]);
});

test.each([
  ['compare -- t.py --batch 32 --num_epochs=8', 'compare -- t.py --batch 32 --num_epochs={length}'],
  ['compare -- t.py 8', 'compare -- t.py {length}'],
  ['compare -- t.py --batch 32', 'compare -- t.py --batch 32 --epochs {length}'],
  [`compare '--baseline=b.py --steps 9' -- t.py 8`, `compare --baseline 'b.py --steps {length}' -- t.py {length}`],
])('%s gets a placeholder as in %s', (args, expected) => {
  expect(split(commandWith(split(args), {}, true))).toEqual(['murmur', ...split(expected)]);
});
