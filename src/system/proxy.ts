import { configError } from '../support/errors.ts';

/** Supported proxy URL schemes. */
const PROTOCOLS = new Set(['http:', 'https:', 'socks5:', 'socks:']);

/** Returns the proxy URL in an environment variable (lower or upper case), or an empty string if it is not set. */
export function proxyIn(env: NodeJS.ProcessEnv, name: string): string {
  const field = env[name] === undefined ? name.toUpperCase() : name;
  const text = env[field]?.trim() ?? '';
  if (text === '') return '';
  // Accept HOST:PORT without a scheme, as curl does.
  const address = /^[a-z][a-z\d+.-]*:\/\//i.test(text) ? text : `http://${text}`;
  if (URL.canParse(address) && PROTOCOLS.has(new URL(address).protocol)) return address;
  // Do not print the value, which may contain a password.
  const problem = 'is not a valid proxy URL';
  throw configError(field, problem, 'use a URL such as http://proxy.example:3128');
}

/** Describes a proxy's answer to a CONNECT request that it did not grant. */
export function proxyRefusal(status: number): string {
  const hint = status === 407 ? ' (add your credentials: http://NAME:PASSWORD@HOST:PORT)' : '';
  return `refused the connection with status ${status}${hint}`;
}
