import { once } from 'node:events';
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { prefixLines } from '../../../runner/local/prefix-lines.ts';

test('prefixes whole lines, and prints only the final state of a progress bar', async () => {
  const chunks = ['on', 'e\r', '\n\n\r10%\r', '50%', '\r100%\n\x1b[1mlast'];
  const input = Readable.from(chunks.map((chunk) => Buffer.from(chunk)));
  const lines: string[] = [];
  prefixLines(input, '[2] ', { write: (line) => lines.push(line) });
  await once(input, 'close');
  expect(lines).toEqual(['[2] one\n', '[2] \n', '[2] 100%\n', '[2] last\n']);
});
