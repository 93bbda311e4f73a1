import { WebSocket } from 'ws';
import { rootMessage } from '../../../../src/system/download.ts';
import { type OpenWebSocket, WEBSOCKET_OPTIONS } from './connection.ts';
import { proxyFor, TunnelAgent } from './proxy-tunnel.ts';

/** Opens a WebSocket, through the proxy of the environment if there is one. It is paused, so that no message is lost. */
export async function openWebSocket(url: URL, signal: AbortSignal): Promise<OpenWebSocket> {
  signal.throwIfAborted();
  const proxy = proxyFor(url);
  // The dial's signal may fire after the WebSocket has opened, and must then leave the tunnel alone.
  const failure = new AbortController();
  const agent = proxy && new TunnelAgent(proxy, { signal: failure.signal, noDelay: true });
  try {
    return await opened(new WebSocket(url, { ...WEBSOCKET_OPTIONS, ...(agent && { agent }) }), signal);
  } catch (error) {
    failure.abort();
    const route = proxy === null ? '' : ` through the proxy ${proxy.origin}`;
    throw new Error(`cannot connect${route}: ${rootMessage(error)}`);
  }
}

function opened(webSocket: WebSocket, signal: AbortSignal): Promise<OpenWebSocket> {
  const abort = () => webSocket.terminate();
  signal.addEventListener('abort', abort);
  return new Promise<OpenWebSocket>((resolve, reject) => {
    webSocket.on('error', reject);
    webSocket.once('unexpected-response', (_request, { statusCode }) => {
      const hint = 'a reverse proxy must pass this path and the Upgrade header to a running relay';
      reject(new Error(`the server answered with status ${statusCode} instead of a WebSocket (${hint})`));
      abort();
    });
    webSocket.once('upgrade', ({ socket }) =>
      webSocket.once('open', () => {
        webSocket.pause();
        resolve({ webSocket, socket });
      }),
    );
  }).finally(() => signal.removeEventListener('abort', abort));
}
