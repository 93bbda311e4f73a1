import { expect, test } from 'vitest';
import { TextFile } from '../../../../trainer/data/text/text-file.ts';
import { failureOf } from '../../../support/failures.ts';

const fileOf = (bytes: Uint8Array) =>
  new TextFile({
    path: '/data/a.txt',
    size: bytes.length,
    read: (from, length) => bytes.subarray(from, from + length),
  });
const bigEndian = (text: string) => Buffer.from(text, 'utf16le').swap16();

const TEXT = 'Où est\nl’été 😀?\n';
const forms: [string, Uint8Array][] = [
  ['UTF-8', Buffer.from(TEXT)],
  ['UTF-8 with a mark', Buffer.from(`\u{FEFF}${TEXT}`)],
  ['UTF-16 as Windows writes it', Buffer.from(`\u{FEFF}${TEXT}`, 'utf16le')],
  ['UTF-16 without a mark', Buffer.from(TEXT, 'utf16le')],
  ['UTF-16, the high byte first', bigEndian(`\u{FEFF}${TEXT}`)],
  ["Windows' line ends", Buffer.from(TEXT.replaceAll('\n', '\r\n'))],
  ['line ends of an old Macintosh', Buffer.from(TEXT.replaceAll('\n', '\r'))],
];

test.each(forms)('%s is the same text', (_name, bytes) => {
  const file = fileOf(bytes);
  expect([file.isText(), file.read(0, file.size, true)]).toEqual([true, TEXT]);
});

test.each(forms.slice(0, 5))('%s can be cut anywhere: no character is lost, broken or read twice', (_name, bytes) => {
  const file = fileOf(bytes);
  for (let cut = 0; cut <= file.size; cut++) expect(file.read(0, cut) + file.read(cut, file.size + 10)).toBe(TEXT);
  const bytewise = Array.from({ length: file.size }, (_, at) => file.read(at, at + 1));
  expect(bytewise.join('')).toBe(TEXT);
});

test('Latin-1 is reported with its line and a conversion command', async () => {
  const file = fileOf(Buffer.from('one\ntwo\nl’été'.replace('’', "'"), 'latin1'));
  const { failure } = await failureOf(() => file.read(0, file.size, true), 'DATA_CORRUPT');
  expect(failure).toMatchObject({ file: '/data/a.txt', field: 'line 3' });
  expect(failure).toMatchObject({
    problem: expect.stringContaining("l'été"),
    hint: expect.stringContaining('iconv'),
  });
  const later = await failureOf(() => file.read(6, file.size, true), 'DATA_CORRUPT');
  expect(later.failure).toMatchObject({ field: 'byte 10' });
});

test('binary files are not text', () => {
  expect(fileOf(Uint8Array.of(0x89, 0x50, 0x4e, 0x47, 0, 0, 0, 13)).isText()).toBe(false);
  expect(fileOf(Buffer.from(`\u{FEFF}a\0`, 'utf16le')).isText()).toBe(false);
});
