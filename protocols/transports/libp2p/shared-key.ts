/** The first lines of a key as libp2p's programs keep it, then how it is written. */
const [HEADER, HEXADECIMAL] = ['/key/swarm/psk/1.0.0/', '/base16/'];
export const KEY_BYTES = 32;

/** A run's key as a file of libp2p, the `swarm.key` that IPFS has too. */
export function formatSharedKey(key: Uint8Array): string {
  return `${HEADER}\n${HEXADECIMAL}\n${Buffer.from(key).toString('hex')}\n`;
}

/** Reads such a file, or its last line alone, as people put it into a variable; null where it is neither. */
export function parseSharedKey(text: string): Uint8Array | null {
  // Some tools keep the quotes of a variable, or write its line ends as `\n`.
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
