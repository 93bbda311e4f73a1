import { expect, test } from 'vitest';
import { withJsonMember } from '../../../../src/formats/safetensors/json-member.ts';

const MEMBER = '"key": {\n    "a": 1\n  }';
const REST =
  '"scale": 1.0, "eps": 1e-05, "limit": [0.0, Infinity], "id": 12345678901234567890, "text": "\\"key\\": {,"';

test.each([
  ['adds it to an empty object', '{}\n', `{\n  ${MEMBER}\n}\n`],
  ['keeps how numbers and strings are written', `{\n  ${REST}\n}\n`, `{\n  ${REST},\n  ${MEMBER}\n}\n`],
  ['replaces an earlier value', `{"key": {"b": [1, {}]}, ${REST}}`, `{${MEMBER}, ${REST}}`],
  ['replaces a last member', `{${REST}, "key": null }`, `{${REST}, ${MEMBER} }`],
  ['leaves a nested member of that name alone', '{"x": {"key": 2.0}}', `{"x": {"key": 2.0},\n  ${MEMBER}}`],
  ['keeps the line ends of Windows', '{\r\n  "x": 1\r\n}', `{\n  "x": 1,\n  ${MEMBER}\n}`.replaceAll('\n', '\r\n')],
])('setting a member %s', (_, text, expected) => {
  expect(withJsonMember(text, 'key', { a: 1 })).toBe(expected);
});

test.each(['', '[]', '"{"', '{"a": }', '{"a": 1} x'])('%j is not an object', (text) => {
  expect(withJsonMember(text, 'key', {})).toBeNull();
});
