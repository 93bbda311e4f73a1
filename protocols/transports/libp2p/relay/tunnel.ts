import type { AbortOptions, MultiaddrConnection, Stream } from '@libp2p/interface';
import { AbstractMultiaddrConnection, type SendResult } from '@libp2p/utils';
import type { Multiaddr } from '@multiformats/multiaddr';

/** A raw connection that consists of one stream of another connection, its carrier. The two close together. */
export class Tunnel extends AbstractMultiaddrConnection {
  bytesRead = 0;
  bytesWritten = 0;
  readonly #stream: Stream;

  constructor(stream: Stream, carrier: MultiaddrConnection, remoteAddr: Multiaddr) {
    super({ remoteAddr, direction: carrier.direction, log: stream.log });
    this.#stream = stream;
    stream.addEventListener('message', ({ data }) => {
      this.bytesRead += data.byteLength;
      this.onData(data);
    });
    stream.addEventListener('drain', () => this.safeDispatchEvent('drain'));
    stream.addEventListener('remoteCloseWrite', () => this.onTransportClosed());
    stream.addEventListener('close', ({ error }) => this.onTransportClosed(error));
    this.addEventListener('close', () => carrier.abort(new Error('the tunnel has closed')));
  }

  sendData(data: Parameters<AbstractMultiaddrConnection['sendData']>[0]): SendResult {
    const sentBytes = data.byteLength;
    this.bytesWritten += sentBytes;
    return { sentBytes, canSendMore: this.#stream.send(data) };
  }

  sendClose(options?: AbortOptions): Promise<void> {
    return this.#stream.close(options);
  }

  sendReset(error: Error): void {
    this.#stream.abort(error);
  }

  sendPause(): void {
    this.#stream.pause();
  }

  sendResume(): void {
    this.#stream.resume();
  }
}
