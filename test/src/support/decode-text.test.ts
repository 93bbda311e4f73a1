import { expect, test } from 'vitest';
import { decodeText } from '../../../src/support/decode-text.ts';

const text = '{"name":"Möwe"}\r\n';
const utf16 = (content: string) => Buffer.from(content, 'utf16le');

test.each([
  ['UTF-8', Buffer.from(text)],
  ['UTF-8 with a byte-order mark', Buffer.from(`\ufeff${text}`)],
  ['UTF-16 with a byte-order mark', utf16(`\ufeff${text}`)],
  ['UTF-16 without one', utf16(text)],
  ['big-endian UTF-16 with a byte-order mark', utf16(`\ufeff${text}`).swap16()],
  ['big-endian UTF-16 without one', utf16(text).swap16()],
])('text is the same in %s', (_encoding, bytes) => {
  expect(decodeText(bytes)).toBe(text);
});

test('an empty file is text, but a legacy code page is not', () => {
  expect(decodeText(Buffer.alloc(0))).toBe('');
  expect(decodeText(Buffer.from(text, 'latin1'))).toBeNull();
  expect(decodeText(utf16(`\ufeff${text}`).subarray(0, -1))).toBeNull();
});
