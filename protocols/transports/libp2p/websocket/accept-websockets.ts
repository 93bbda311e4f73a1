import type { Server } from 'node:http';
import { ipPortToMultiaddr } from '@libp2p/utils';
import type { Multiaddr } from '@multiformats/multiaddr';
import { WebSocketServer } from 'ws';
import { type OpenWebSocket, WEBSOCKET_OPTIONS } from './connection.ts';

/** Answers the WebSocket handshakes that arrive at an HTTP server. */
export function acceptWebSockets(server: Server, accept: (open: OpenWebSocket, remoteAddr: Multiaddr) => void): void {
  const handshakes = new WebSocketServer({ ...WEBSOCKET_OPTIONS, noServer: true, clientTracking: false });
  server.on('upgrade', (request, _socket, head) => {
    const { socket } = request;
    const { remoteAddress, remotePort } = socket;
    // A socket that has already closed has no address.
    if (remoteAddress === undefined || remotePort === undefined) return void socket.destroy();
    const remoteAddr = ipPortToMultiaddr(remoteAddress, remotePort).encapsulate('/ws');
    handshakes.handleUpgrade(request, socket, head, (webSocket) => accept({ webSocket, socket }, remoteAddr));
  });
}
