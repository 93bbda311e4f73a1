import type { Socket } from 'node:net';
import { type Duplex, duplexPair } from 'node:stream';
import { connect } from 'node:tls';
import { HttpsProxyAgent } from 'https-proxy-agent';
import { getProxyForUrl } from 'proxy-from-env';
import { proxyIn, proxyRefusal } from '../../../../src/system/proxy.ts';

/** Returns the proxy in `HTTPS_PROXY`, or in `HTTP_PROXY` for a URL without TLS, unless `NO_PROXY` names the host. */
export function proxyFor(url: URL): URL | null {
  const scheme = url.protocol === 'wss:' ? 'https' : 'http';
  const proxy = getProxyForUrl(`${scheme}://${url.host}`) && proxyIn(process.env, `${scheme}_proxy`);
  if (proxy.startsWith('socks')) throw new Error('a WebSocket needs an HTTP proxy, but a SOCKS proxy is set');
  return proxy === '' ? null : new URL(proxy);
}

/** An agent for CONNECT tunnels, which reports a proxy's refusal instead of passing it on as the server's answer. */
export class TunnelAgent extends HttpsProxyAgent<string> {
  override async connect(...[request, options]: Parameters<HttpsProxyAgent<string>['connect']>): Promise<Socket> {
    let status = 0;
    request.once('proxyConnect', ({ statusCode }) => (status = statusCode));
    const socket = await super.connect(request, { ...options, secureEndpoint: false });
    if (status !== 200) throw new Error(`it ${proxyRefusal(status)}`);
    if (!options.secureEndpoint) return socket;
    return connect({ socket: streamOf(socket), host: options.host, servername: options.servername });
  }
}

/** Node's HTTP client drops a socket that has unread bytes, even those of a TLS handshake. A plain stream hides them. */
function streamOf(socket: Socket): Duplex {
  const [stream, other] = duplexPair();
  socket.pipe(other).pipe(socket);
  socket.on('error', () => stream.destroy());
  stream.on('close', () => (stream.writableFinished ? socket.destroySoon() : socket.destroy()));
  return stream;
}
