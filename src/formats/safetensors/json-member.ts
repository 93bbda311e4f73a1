import { tryOrNull } from '../../support/try-or-null.ts';

/** Strings, punctuation, and everything else, such as a number. */
const TOKENS = /"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s"{}[\],:]+/g;
/** Python writes these, although JSON has no such numbers. */
const NON_FINITE = /^(NaN|-?Infinity)$/;

/**
 * Sets one member of a JSON object, and keeps the rest of the text as it is. Parsing and serializing would turn `1.0`
 * into `1`, which Python reads as another type. Returns null if the text is not a JSON object.
 */
export function withJsonMember(text: string, key: string, value: object): string | null {
  if (!isObject(text)) return null;
  const tokens = [...text.matchAll(TOKENS)];
  const newline = text.includes('\r\n') ? '\r\n' : '\n';
  const serialized = JSON.stringify(value, null, 2).replaceAll('\n', `${newline}  `);
  const endOf = (index: number) => tokens[index]!.index + tokens[index]![0].length;
  // Of several members with one key, the last one counts.
  let found: { start: number; end: number } | null = null;
  for (let index = 0, depth = 0, start: number | null = null; index < tokens.length; index++) {
    const [token] = tokens[index]!;
    if (depth === 1 && token === ':' && JSON.parse(tokens[index - 1]![0]) === key) start = tokens[index + 1]!.index;
    if (depth === 1 && start !== null && (token === ',' || token === '}')) {
      found = { start, end: endOf(index - 1) };
      start = null;
    }
    depth += Number(token === '{' || token === '[') - Number(token === '}' || token === ']');
  }
  if (found !== null) return text.slice(0, found.start) + serialized + text.slice(found.end);
  const end = endOf(tokens.length - 2);
  const member = `${newline}  ${JSON.stringify(key)}: ${serialized}`;
  return text.slice(0, end) + (tokens.length > 2 ? `,${member}` : member + newline) + text.slice(end);
}

function isObject(text: string): boolean {
  const json = text.replace(TOKENS, (token) => (NON_FINITE.test(token) ? '0' : token));
  return text.trimStart().startsWith('{') && tryOrNull(() => JSON.parse(json)) !== null;
}
