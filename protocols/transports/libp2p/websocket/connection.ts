import { once } from 'node:events';
import type { Socket } from 'node:net';
import type { AbortOptions, Logger, MessageStreamDirection } from '@libp2p/interface';
import { AbstractMultiaddrConnection, type SendResult } from '@libp2p/utils';
import type { Multiaddr } from '@multiformats/multiaddr';
import type { WebSocket } from 'ws';
import { MAX_WEBSOCKET_MESSAGE_BYTES } from '../constants.ts';
import type { SocketCounter } from '../counted-tcp.ts';

/** Ciphertext does not compress. `WebSocketConnection` answers pings itself. */
export const WEBSOCKET_OPTIONS = { maxPayload: MAX_WEBSOCKET_MESSAGE_BYTES, perMessageDeflate: false, autoPong: false };

export interface OpenWebSocket {
  readonly webSocket: WebSocket;
  /** The socket under the WebSocket, which provides backpressure and byte counts. */
  readonly socket: Socket;
}

export interface WebSocketConnectionInit {
  readonly remoteAddr: Multiaddr;
  readonly direction: MessageStreamDirection;
  readonly log: Logger;
  readonly counter: SocketCounter;
}

/** A raw connection whose bytes travel as binary WebSocket messages. */
export class WebSocketConnection extends AbstractMultiaddrConnection {
  readonly socket: Socket;
  readonly #webSocket: WebSocket;
  readonly #counter: SocketCounter;

  constructor({ webSocket, socket }: OpenWebSocket, { counter, ...init }: WebSocketConnectionInit) {
    super(init);
    this.socket = socket;
    this.#webSocket = webSocket;
    this.#counter = counter;
    counter.watch(socket);
    socket.on('drain', () => this.safeDispatchEvent('drain'));
    webSocket.on('message', (data: Buffer) => this.onData(data));
    // A stranger that pings without reading must not fill the write buffer.
    webSocket.on('ping', (data) => socket.writableNeedDrain || webSocket.pong(data));
    webSocket.on('error', (error) => this.abort(error));
    webSocket.on('close', () => this.onTransportClosed());
    webSocket.resume();
  }

  sendData(data: Parameters<AbstractMultiaddrConnection['sendData']>[0]): SendResult {
    const sentBytes = data.byteLength;
    for (let start = 0; start < sentBytes; start += MAX_WEBSOCKET_MESSAGE_BYTES) {
      this.#webSocket.send(data.subarray(start, Math.min(start + MAX_WEBSOCKET_MESSAGE_BYTES, sentBytes)));
    }
    this.#counter.wrote(sentBytes);
    // If `canSendMore` is false, a `drain` or `close` event follows.
    return { sentBytes, canSendMore: !this.socket.destroyed && !this.socket.writableNeedDrain };
  }

  async sendClose(options?: AbortOptions): Promise<void> {
    if (this.socket.destroyed) return;
    this.#webSocket.close();
    // As with TCP, the remote side's answer is not awaited, because its path may have failed.
    this.socket.destroySoon();
    await once(this.socket, 'close', options);
  }

  sendReset(): void {
    this.#webSocket.terminate();
  }

  sendPause(): void {
    this.#webSocket.pause();
  }

  sendResume(): void {
    this.#webSocket.resume();
  }
}
