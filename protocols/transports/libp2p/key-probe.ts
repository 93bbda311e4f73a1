import type { ComponentLogger, Connection, MessageStream, MultiaddrConnection, Upgrader } from '@libp2p/interface';
import { tcp } from '@libp2p/tcp';
import type { Multiaddr } from '@multiformats/multiaddr';
import { isWebSocket } from './addresses.ts';
import { SocketCounter } from './counted-tcp.ts';
import { keyProtector } from './key-protector.ts';
import { WebSocketTransport } from './websocket/transport.ts';

/** The first message of multistream-select, which a listener echoes. It is shorter than a peer's nonce. */
const HEADER = Buffer.from('\x13/multistream/1.0.0\n', 'latin1');
/** Longer than any message that multistream-select waits for, so a listener that decrypts it to noise hangs up. */
const LONG_GREETING = Buffer.concat(Array.from({ length: 64 }, () => HEADER));
/** A peer may also hang up because it is exiting, so a rejection counts only if it repeats. */
const REJECTIONS = 3;

/** How the key of a listening peer compares with this peer's. It is `unknown` if no peer answered in time. */
export type KeyComparison = 'same' | 'different' | 'unknown';

/**
 * Finds out whether a listener has the same pre-shared key. A failed dial cannot tell, because a peer with another key
 * stalls or hangs up, just like an overloaded peer or a proxy.
 */
export class KeyProbe {
  readonly #logger: ComponentLogger;
  readonly #key: Uint8Array;

  constructor(logger: ComponentLogger, key: Uint8Array) {
    this.#logger = logger;
    this.#key = key;
  }

  async compare(address: Multiaddr, signal: AbortSignal): Promise<KeyComparison> {
    const plain = await this.#replyAt(address, null, signal);
    if (plain === null || !isNonce(plain)) return 'unknown';
    for (let rejections = 0; rejections < REJECTIONS; rejections++) {
      const reply = await this.#replyAt(address, this.#key, signal);
      if (reply === null) return 'unknown';
      if (reply.equals(HEADER)) return 'same';
    }
    return 'different';
  }

  /** Greets a listener. Returns null if the connection or the exchange of nonces fails, or `signal` aborts. */
  async #replyAt(address: Multiaddr, key: Uint8Array | null, signal: AbortSignal): Promise<Buffer | null> {
    let reply: Buffer | null = null;
    const upgradeOutbound = async (connection: MultiaddrConnection) => {
      const hangUp = () => connection.abort(new Error('the probe has ended'));
      signal.addEventListener('abort', hangUp);
      try {
        const protector = key && keyProtector(key);
        const stream = (await protector?.protect(connection, { signal })) ?? connection;
        reply = await replyTo(key === null ? HEADER : LONG_GREETING, stream, connection);
      } finally {
        signal.removeEventListener('abort', hangUp);
        hangUp();
      }
      // The transport only passes the result on.
      return {} as Connection;
    };
    const upgrader = { upgradeOutbound } as Partial<Upgrader> as Upgrader;
    const transport = isWebSocket(address)
      ? new WebSocketTransport(this.#logger, new SocketCounter())
      : tcp()({ logger: this.#logger });
    await transport.dial(address, { upgrader, signal }).catch(() => {});
    return signal.aborted ? null : reply;
  }
}

/** Sends `greeting`, and returns as many bytes as the header has, or fewer if the connection ends first. */
function replyTo(greeting: Uint8Array, stream: MessageStream, connection: MultiaddrConnection): Promise<Buffer> {
  return new Promise((resolve) => {
    let reply = Buffer.alloc(0);
    stream.addEventListener('message', ({ data }) => {
      reply = Buffer.concat([reply, data.subarray()]);
      if (reply.length >= HEADER.length) resolve(reply.subarray(0, HEADER.length));
    });
    for (const type of ['close', 'remoteCloseWrite'] as const) connection.addEventListener(type, () => resolve(reply));
    stream.send(greeting);
  });
}

/** A nonce is random, so it is almost never ASCII, unlike the error message of a proxy. */
function isNonce(bytes: Buffer): boolean {
  return bytes.length === HEADER.length && bytes.some((byte) => byte > 0x7f);
}
