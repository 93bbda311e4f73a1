import { randomBytes } from 'node:crypto';

/** The first line of a libp2p key file. The second line names the encoding. */
const HEADER = '/key/swarm/psk/1.0.0/';
const HEXADECIMAL = '/base16/';
export const KEY_BYTES = 32;

export function drawSharedKey(): Uint8Array {
  return randomBytes(KEY_BYTES);
}

/** Formats a pre-shared key as a libp2p key file, the same format as IPFS's `swarm.key`. */
export function formatSharedKey(key: Uint8Array): string {
  return `${HEADER}\n${HEXADECIMAL}\n${Buffer.from(key).toString('hex')}\n`;
}

/** Parses a key file, or just its last line as stored in an environment variable. Returns null if invalid. */
export function parseSharedKey(text: string): Uint8Array | null {
  // Some tools keep the quotes around a variable's value, or escape its newlines.
  const words = text
    .replace(/^\s*["']|["']\s*$/g, '')
    .split(/(?:\s|\\r|\\n)+/)
    .filter((word) => word !== '');
  const digits = words.pop() ?? '';
  const isAlone = words.length === 0 || (words.length === 2 && words[0] === HEADER);
  if (!isAlone) return null;
  const key = words[1] === '/base64/' ? fromBase64(digits) : fromHexadecimal(digits);
  return (words[1] ?? HEXADECIMAL).match(/^\/base(16|64)\/$/) && key.length === KEY_BYTES ? key : null;
}

const fromHexadecimal = (digits: string) => Buffer.from(/^[0-9a-f]*$/i.test(digits) ? digits : '', 'hex');
const fromBase64 = (digits: string) => Buffer.from(/^[\w+/-]*=?$/.test(digits) ? digits : '', 'base64');
