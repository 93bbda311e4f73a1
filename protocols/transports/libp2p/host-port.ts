import { isIP } from 'node:net';
import { configError } from '../../../src/support/errors.ts';

/** The join address that stands for any peer of the run on the local network. */
export const LAN = 'lan';

/** Like `toMultiaddr`, but also accepts `LAN`. */
export function toJoinAddress(address: string, field: string): string {
  return address.toLowerCase() === LAN ? LAN : toMultiaddr(address, field);
}

/** Converts a host name or IP address and a port to a multiaddr. */
export function hostAddress(host: string, port: number): string {
  const kind = { 0: 'dns4', 4: 'ip4', 6: 'ip6' }[isIP(host) as 0 | 4 | 6];
  return `/${kind}/${host}/tcp/${port}`;
}

/**
 * Converts `host:port`, `[ipv6]:port` or the URL of a WebSocket to a multiaddr, and returns a multiaddr unchanged. An
 * empty host means all interfaces. Throws CONFIG_INVALID.
 */
export function toMultiaddr(address: string, field: string): string {
  if (address.startsWith('/')) return address;
  if (/^(ws|http)s?:\/\//i.test(address) && URL.canParse(address)) return webSocketAddress(new URL(address), field);
  const [, bracketed, plain, port] = /^(?:\[([\da-fA-F:.]+)\]|([\w.-]*)):(\d{1,5})$/.exec(address) ?? [];
  if (port === undefined || Number(port) > 65_535) {
    const hint = 'use host:port, such as node0:4001, a URL, such as wss://relay.example.org, or a multiaddr';
    throw configError(field, `${address} is not an address`, hint);
  }
  const host = bracketed ?? (plain || '0.0.0.0');
  return hostAddress(host === 'localhost' ? '127.0.0.1' : host, Number(port));
}

/** Tunnels print `https:` URLs, so those stand for `wss:`. */
function webSocketAddress(url: URL, field: string): string {
  if (url.username || url.password || url.search) {
    const problem = `the URL of ${url.host} has credentials or a query, which are not supported`;
    throw configError(field, problem, 'remove them; the key admits a peer');
  }
  const isSecure = url.protocol === 'wss:' || url.protocol === 'https:';
  // A certificate may name localhost without naming its address.
  const host = url.hostname === 'localhost' && !isSecure ? '127.0.0.1' : url.hostname.replace(/^\[|\]$/g, '');
  const port = Number(url.port || (isSecure ? 443 : 80));
  const path = url.pathname === '/' ? '' : `/http-path/${encodeURIComponent(url.pathname.slice(1))}`;
  return `${hostAddress(host, port)}${isSecure ? '/tls' : ''}/ws${path}`;
}
