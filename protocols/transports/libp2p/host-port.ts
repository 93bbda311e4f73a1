import { isIP } from 'node:net';
import { MurmurError } from '../../../src/support/errors.ts';

/** Converts a host name or IP address and a port to a multiaddr. */
export function hostAddress(host: string, port: number): string {
  const kind = { 0: 'dns4', 4: 'ip4', 6: 'ip6' }[isIP(host) as 0 | 4 | 6];
  return `/${kind}/${host}/tcp/${port}`;
}

/**
 * Converts `host:port` or `[ipv6]:port` to a multiaddr, and returns a multiaddr unchanged. An empty host means all
 * interfaces. Throws CONFIG_INVALID.
 */
export function toMultiaddr(address: string, field: string): string {
  if (address.startsWith('/')) return address;
  const [, bracketed, plain, port] = /^(?:\[([\da-fA-F:.]+)\]|([\w.-]*)):(\d{1,5})$/.exec(address) ?? [];
  if (port === undefined || Number(port) > 65_535) {
    const hint = 'use host:port, such as node0:4001, or a multiaddr, such as /ip4/10.0.0.5/tcp/4001';
    throw new MurmurError({ code: 'CONFIG_INVALID', field, problem: `${address} is not an address`, hint });
  }
  const host = bracketed ?? (plain || '0.0.0.0');
  return hostAddress(host === 'localhost' ? '127.0.0.1' : host, Number(port));
}
