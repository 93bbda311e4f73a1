import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import type { PeerName } from '../../../src/sum/origin.ts';
import { configError } from '../../../src/support/errors.ts';

const HOST = '(ip4|ip6|dns|dns4|dns6)';
const TCP = new RegExp(`^${HOST} tcp( p2p)?$`);
const WEBSOCKET_SUFFIX = '(ws|wss|tls ws)( http-path)?';
const WEBSOCKET = new RegExp(`^${HOST} tcp ${WEBSOCKET_SUFFIX}( p2p)?$`);
const CIRCUIT = new RegExp(`^${HOST} tcp( ${WEBSOCKET_SUFFIX})? p2p p2p-circuit p2p$`);

/**
 * Parses an address like `/ip4/1.2.3.4/tcp/5000` or `/dns4/example.org/tcp/443/tls/ws`, with an optional `/p2p/<peer>`.
 * Throws CONFIG_INVALID.
 */
export function parseAddress(address: string, field: string): Multiaddr {
  return parse(address, field, (parsed) => isTcp(parsed) || isWebSocket(parsed));
}

/** Like `parseAddress`, but rejects TLS and paths, which are left to a reverse proxy. */
export function parseListenAddress(address: string): Multiaddr {
  const parsed = parseAddress(address, '--listen');
  if (!/ (wss|tls|http-path)/.test(protocolsOf(parsed))) return parsed;
  throw configError(
    '--listen',
    `${address}: a listener serves neither TLS nor paths`,
    'listen on ws://127.0.0.1:PORT, and put a reverse proxy or a tunnel in front of it',
  );
}

/** Like `parseAddress`, but also accepts `<relay>/p2p/<relay ID>/p2p-circuit/p2p/<peer>`. */
export function parseDialAddress(address: string, field: string): Multiaddr {
  return parse(address, field, (parsed) => isTcp(parsed) || isWebSocket(parsed) || CIRCUIT.test(protocolsOf(parsed)));
}

function parse(address: string, field: string, isSupported: (parsed: Multiaddr) => boolean): Multiaddr {
  let problem = 'only TCP and WebSocket addresses are supported';
  try {
    const parsed = multiaddr(address);
    if (isSupported(parsed)) return parsed;
  } catch (error) {
    problem = (error as Error).message;
  }
  const hint = 'use host:port, wss://host or /ip4/<address>/tcp/<port>';
  throw configError(field, `${address}: ${problem}`, hint);
}

export function isTcp(address: Multiaddr): boolean {
  return TCP.test(protocolsOf(address));
}

export function isWebSocket(address: Multiaddr): boolean {
  return WEBSOCKET.test(protocolsOf(address));
}

export function isCircuit(address: Multiaddr): boolean {
  return address.getComponents().some(({ name }) => name === 'p2p-circuit');
}

/** Returns the peer ID at the end of an address, if it has one. */
export function nameIn(address: Multiaddr): PeerName | undefined {
  const last = address.getComponents().at(-1);
  return last?.name === 'p2p' ? last.value : undefined;
}

export function withoutName(address: Multiaddr): Multiaddr {
  return nameIn(address) === undefined ? address : multiaddr(address.getComponents().slice(0, -1));
}

/** Returns the host and the port at the start of an address. */
export function hostAndPortOf(address: Multiaddr): { host: string; port: number } {
  const [host, port] = address.getComponents();
  return { host: host?.value ?? '', port: Number(port?.value) };
}

/** Returns the `ws:` or `wss:` URL of a WebSocket address. */
export function urlOf(address: Multiaddr): URL {
  const { host, port } = hostAndPortOf(address);
  const scheme = / (wss|tls)/.test(protocolsOf(address)) ? 'wss' : 'ws';
  const url = new URL(`${scheme}://${host.includes(':') ? `[${host}]` : host}:${port}`);
  url.pathname = address.getComponents().find(({ name }) => name === 'http-path')?.value ?? '';
  return url;
}

function protocolsOf(address: Multiaddr): string {
  return address
    .getComponents()
    .map(({ name }) => name)
    .join(' ');
}
