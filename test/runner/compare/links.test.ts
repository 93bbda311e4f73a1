import { expect, test } from 'vitest';
import { parseLinks } from '../../../runner/compare/links.ts';

test('link speeds use the units of tc', () => {
  expect(parseLinks('10mbit, 1.5GBIT,512kbit')).toEqual([
    { name: '10mbit', mbits: 10 },
    { name: '1.5gbit', mbits: 1500 },
    { name: '512kbit', mbits: 0.512 },
  ]);
});

test.each(['', '10', '10mb', '0mbit', '-1mbit', '10mbit,', 'fast'])('%j is refused with an example', (text) => {
  expect(() => parseLinks(text)).toThrow(/^--links: expected rates such as 10mbit.*--links 10mbit,100mbit/);
});
