import { once } from 'node:events';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { isIP, type Socket } from 'node:net';
import { type Duplex, duplexPair } from 'node:stream';
import { connect } from 'node:tls';
import { getProxyForUrl } from 'proxy-from-env';
import { proxyIn, proxyRefusal } from '../../../../src/system/proxy.ts';

/** Returns the proxy in `HTTPS_PROXY`, or in `HTTP_PROXY` for a URL without TLS, unless `NO_PROXY` names the host. */
export function proxyFor(url: URL): URL | null {
  const scheme = url.protocol === 'wss:' ? 'https' : 'http';
  const proxy = getProxyForUrl(`${scheme}://${url.host}`) && proxyIn(process.env, `${scheme}_proxy`);
  if (proxy.startsWith('socks')) throw new Error('a WebSocket needs an HTTP proxy, but a SOCKS proxy is set');
  return proxy === '' ? null : new URL(proxy);
}

/** Returns a socket to the host of a WebSocket URL, through a CONNECT tunnel and with TLS if the URL asks for it. */
export async function tunnelTo(url: URL, proxy: URL, signal: AbortSignal): Promise<Socket> {
  const isSecure = url.protocol === 'wss:';
  const authority = `${url.hostname}:${url.port || (isSecure ? 443 : 80)}`;
  const credentials = Buffer.from(decodeURIComponent(`${proxy.username}:${proxy.password}`)).toString('base64');
  const headers = { host: authority, ...(proxy.username && { 'proxy-authorization': `Basic ${credentials}` }) };
  const request = proxy.protocol === 'https:' ? httpsRequest : httpRequest;
  // Without `servername`, a proxy's certificate would be compared with the Host header.
  const options = {
    method: 'CONNECT',
    path: authority,
    headers,
    servername: serverNameOf(proxy),
    agent: false,
    signal,
  };
  const [{ statusCode = 0 }, socket] = (await once(request(proxy.origin, options).end(), 'connect')) as [
    IncomingMessage,
    Socket,
  ];
  if (statusCode !== 200) {
    socket.destroy();
    throw new Error(`it ${proxyRefusal(statusCode)}`);
  }
  socket.setNoDelay();
  return isSecure ? connect({ socket: streamOf(socket), host: hostOf(url), servername: serverNameOf(url) }) : socket;
}

/** Node's HTTP client drops a socket that has unread bytes, even those of a TLS handshake. A plain stream hides them. */
function streamOf(socket: Socket): Duplex {
  const [stream, other] = duplexPair();
  socket.pipe(other).pipe(socket);
  socket.on('error', () => stream.destroy());
  stream.on('close', () => (stream.writableFinished ? socket.destroySoon() : socket.destroy()));
  return stream;
}

function hostOf(url: URL): string {
  return url.hostname.replace(/^\[|\]$/g, '');
}

/** TLS does not allow an IP address as the server name. */
function serverNameOf(url: URL): string {
  return isIP(hostOf(url)) === 0 ? url.hostname : '';
}
