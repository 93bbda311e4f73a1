import type { Stream } from '@libp2p/interface';
import type { PeerName } from '../../../src/sum/origin.ts';
import { type Channel, type ChannelOptions, streamClosed } from '../../network.ts';
import { CHUNK_BYTES } from './constants.ts';
import { MessageDecoder } from './framing.ts';
import { OutgoingQueue } from './outgoing-queue.ts';

/**
 * A message channel over a libp2p stream. The stream is paused unless a reader is waiting, so unread data fills at most
 * one window before it blocks the sender.
 */
export class StreamChannel implements Channel {
  readonly remote: PeerName;
  readonly #stream: Stream;
  readonly #decoder: MessageDecoder;
  /** True once the remote peer has closed its side cleanly. Any other end of the stream is an error. */
  #remoteEnded: boolean;
  #lost: string | null;
  #wakeReader = () => {};
  readonly #outgoing = new OutgoingQueue();
  #flushing = false;
  /** The bytes written to the stream and read from it. */
  #streamedBytes = 0;

  constructor(remote: PeerName, stream: Stream, options: ChannelOptions) {
    this.remote = remote;
    this.#stream = stream;
    this.#decoder = new MessageDecoder(options.maxMessageBytes);
    this.#remoteEnded = stream.status === 'open' && stream.remoteWriteStatus === 'closed';
    this.#lost = stream.status === 'open' ? null : 'the channel was lost while opening';
    this.#pause();
    this.#listen(options.signal);
  }

  get bytesMoved(): number {
    return this.#streamedBytes - this.#stream.writeBufferLength;
  }

  async send(...pieces: readonly Uint8Array[]): Promise<void> {
    if (this.#lost !== null || this.#stream.writeStatus !== 'writable') throw this.#closed();
    this.#outgoing.push(pieces);
    while (this.#outgoing.bytes >= CHUNK_BYTES) this.#write(CHUNK_BYTES);
    this.#flushSoon();
    try {
      while (this.#stream.writableNeedsDrain) await this.#stream.onDrain();
    } catch (error) {
      throw streamClosed(this.remote, (error as Error).message);
    }
  }

  async *messages(): AsyncIterable<Uint8Array> {
    for (;;) {
      const message = this.#decode();
      if (message !== null) {
        this.#pause();
        yield message;
      } else if (this.#stream.readBufferLength > 0 || !(this.#remoteEnded || this.#lost !== null)) {
        await this.#arrival();
      } else if (this.#remoteEnded && !this.#decoder.partial) {
        return;
      } else {
        throw this.#closed();
      }
    }
  }

  async close(): Promise<void> {
    this.#flush();
    try {
      await this.#stream.close();
    } catch (error) {
      throw streamClosed(this.remote, (error as Error).message);
    }
  }

  abort(): void {
    this.#stream.abort(streamClosed(this.remote, 'the channel was aborted locally'));
  }

  /**
   * Schedules a flush on the next tick, so that messages sent in a loop are written together. Every write costs an
   * encryption and a system call, regardless of its size.
   */
  #flushSoon(): void {
    if (this.#flushing || this.#outgoing.bytes === 0) return;
    this.#flushing = true;
    process.nextTick(() => {
      this.#flushing = false;
      if (this.#stream.writableNeedsDrain) return;
      try {
        this.#flush();
      } catch {
        // The stream aborts itself on this error, and its `close` event notifies senders and readers.
      }
    });
  }

  #flush(): void {
    if (this.#outgoing.bytes > 0) this.#write(this.#outgoing.bytes);
  }

  #write(bytes: number): void {
    this.#streamedBytes += bytes;
    try {
      this.#stream.send(this.#outgoing.take(bytes));
    } catch (error) {
      throw streamClosed(this.remote, (error as Error).message);
    }
  }

  #listen(signal: AbortSignal | undefined): void {
    const abort = () => this.abort();
    this.#stream.addEventListener('message', ({ data }) => {
      this.#streamedBytes += data.byteLength;
      for (const chunk of data instanceof Uint8Array ? [data] : data) this.#decoder.push(chunk);
      this.#wakeReader();
    });
    this.#stream.addEventListener('drain', () => this.#flushSoon());
    this.#stream.addEventListener('remoteCloseWrite', () => {
      this.#remoteEnded = true;
      this.#wakeReader();
    });
    this.#stream.addEventListener('close', ({ error }) => {
      this.#lost = error?.message ?? 'the connection was lost';
      this.#wakeReader();
      signal?.removeEventListener('abort', abort);
    });
    signal?.addEventListener('abort', abort, { once: true });
    if (signal?.aborted) this.abort();
  }

  #decode(): Uint8Array | null {
    try {
      return this.#decoder.read();
    } catch (error) {
      this.abort();
      throw error;
    }
  }

  /** Resumes the stream and waits until data arrives or the channel's state changes. */
  async #arrival(): Promise<void> {
    const arrived = new Promise<void>((resolve) => {
      this.#wakeReader = resolve;
    });
    try {
      if (this.#stream.readStatus === 'paused') this.#stream.resume();
    } catch {
      // `resume` delivers the buffered data first. Only its window update fails if the connection has been lost.
    }
    await arrived;
  }

  #pause(): void {
    if (this.#stream.readStatus === 'readable') this.#stream.pause();
  }

  #closed() {
    return streamClosed(this.remote, this.#lost ?? 'closed the stream in the middle of a message');
  }
}
