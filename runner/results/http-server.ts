/** The HTTP servers that show a run. They answer only requests with their token, by default only from this machine. */
import { hash, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener, type Server } from 'node:http';
import { type AddressInfo, BlockList, isIPv6 } from 'node:net';
import { configError } from '../../src/support/errors.ts';

export const LOOPBACK = '127.0.0.1';

export interface HttpAddress {
  readonly host: string;
  readonly port: number;
}

export interface HttpInit extends HttpAddress {
  /** The flag or option that chose the address. */
  readonly field: string;
  /** Every request must have it, as `?token=` or as a bearer token. */
  readonly token: string;
}

const loopbackAddresses = new BlockList();
loopbackAddresses.addSubnet('127.0.0.0', 8);
loopbackAddresses.addAddress('::1', 'ipv6');

/** Parses `PORT`, which stands for loopback, `HOST:PORT` or `[IPV6]:PORT`. Throws CONFIG_INVALID. */
export function parseHttpAddress(text: string, field: string): HttpAddress {
  const [, bracketed, plain, port] = /^(?:\[([\da-f:.]+)\]:|([\w.-]+):)?(\d{1,5})$/i.exec(text) ?? [];
  if (Number(port) >= 1 && Number(port) <= 65_535) return { host: bracketed ?? plain ?? LOOPBACK, port: Number(port) };
  const hint = 'use a port such as 9400 for this machine only, or 0.0.0.0:9400 for other machines too';
  throw configError(field, `expected PORT or HOST:PORT, got ${JSON.stringify(text)}`, hint);
}

/**
 * Starts a server. On loopback, it answers only requests for a loopback name, because any web page can point a name of
 * its own at 127.0.0.1 (DNS rebinding). Throws CONFIG_INVALID if the address is unavailable.
 */
export async function serveHttp({ host, port, field, token }: HttpInit, answer: RequestListener): Promise<Server> {
  const server = createServer();
  try {
    await once(server.listen(port, host), 'listening');
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const hint = code === 'EADDRINUSE' || code === 'EACCES' ? 'choose another port' : 'use an address of this machine';
    throw configError(field, `cannot listen on port ${port} of ${host} (${code})`, hint);
  }
  const isLocal = isLoopback((server.address() as AddressInfo).address);
  return server.on('request', (request, response) => {
    const name = (request.headers.host ?? '').toLowerCase().replace(/:\d*$/, '');
    if (isLocal && name !== host && !isLoopback(name.replace(/^\[(.*)\]$/, '$1')))
      response.writeHead(403).end('this server answers only at localhost; forward its port with ssh -L\n');
    else if (hasToken(request, token)) answer(request, response);
    else response.writeHead(401, { 'www-authenticate': 'Bearer' }).end('the address needs its ?token=\n');
  });
}

function hasToken({ headers, url = '' }: IncomingMessage, token: string): boolean {
  const [, bearer] = /^Bearer +(\S+)$/i.exec(headers.authorization ?? '') ?? [];
  const given = new URLSearchParams(url.split('?')[1]).get('token') ?? bearer ?? '';
  // Hashes have equal lengths.
  return timingSafeEqual(hash('sha256', given, 'buffer'), hash('sha256', token, 'buffer'));
}

function isLoopback(host: string): boolean {
  return host === 'localhost' || loopbackAddresses.check(host, isIPv6(host) ? 'ipv6' : 'ipv4');
}
