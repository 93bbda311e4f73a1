import type { Connection, Libp2p, Stream } from '@libp2p/interface';
import { PeriodicTasks } from '../../../src/system/periodic-tasks.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import { HEARTBEAT_MS, PATH_TIMEOUT_MS, PATH_TIMEOUT_MS_PER_CONNECTION } from './constants.ts';
import { isExternallyReachable } from './own-addresses.ts';
import { transportOf } from './paths.ts';

const HEARTBEAT_PROTOCOL = '/murmuration/heartbeat/1';
const HEARTBEAT = Uint8Array.of(0);
const CHECK_MS = 250;

interface Watch {
  bytesRead: number;
  /** Checks are counted instead of time, so that a pause of this process does not count as silence. */
  silentChecks: number;
}

/** The private fields of a libp2p connection that lead to its byte count. */
interface CountedConnection {
  readonly maConn: { readonly socket?: { readonly bytesRead: number }; readonly bytesRead: number };
}

/**
 * Detects connections whose path has failed silently, as after a change of address. Each side sends heartbeats, and
 * aborts a connection on which nothing at all arrives. A ping would not do, because its reply queues behind updates.
 * Loopback cannot fail, and a relayed connection fails with one of its two legs, so neither is monitored.
 */
export class PathMonitor {
  readonly #node: Libp2p;
  readonly #tasks = new PeriodicTasks(systemClock);
  readonly #heartbeats = new Set<Stream>();
  readonly #watches = new Map<Connection, Watch>();
  readonly #timedOut = new WeakSet<Connection>();

  constructor(node: Libp2p) {
    this.#node = node;
    node.addEventListener('connection:open', ({ detail }) => void this.#openHeartbeat(detail));
    node.addEventListener('connection:close', ({ detail }) => this.#watches.delete(detail));
  }

  /** Call before the node starts. */
  async start(): Promise<void> {
    // A peer that dials a forwarded port on loopback sends no heartbeats, although this side may see a remote address.
    // A connection is therefore watched only once its heartbeat stream opens.
    await this.#node.handle(HEARTBEAT_PROTOCOL, (stream, connection) => {
      // Without a listener, the heartbeats would be buffered.
      stream.addEventListener('message', () => {});
      if (isMonitored(connection)) this.#watches.set(connection, { bytesRead: 0, silentChecks: 0 });
    });
    this.#tasks.every(HEARTBEAT_MS, () => this.#sendHeartbeats());
    this.#tasks.every(CHECK_MS, () => this.#check());
  }

  stop(): void {
    this.#tasks.stop();
  }

  /** Returns whether a connection was aborted because nothing arrived on it. */
  hasTimedOut(connection: Connection): boolean {
    return this.#timedOut.has(connection);
  }

  async #openHeartbeat(connection: Connection): Promise<void> {
    if (!isMonitored(connection)) return;
    const stream = await connection.newStream(HEARTBEAT_PROTOCOL).catch(() => null);
    if (stream !== null) this.#heartbeats.add(stream);
  }

  #sendHeartbeats(): void {
    for (const stream of this.#heartbeats) {
      try {
        if (!stream.writableNeedsDrain || stream.writeStatus !== 'writable') stream.send(HEARTBEAT);
      } catch {
        this.#heartbeats.delete(stream);
      }
    }
  }

  #check(): void {
    const timeoutMs = PATH_TIMEOUT_MS + PATH_TIMEOUT_MS_PER_CONNECTION * this.#watches.size;
    for (const [connection, watch] of this.#watches) {
      const { maConn } = connection as unknown as CountedConnection;
      const { bytesRead } = maConn.socket ?? maConn;
      watch.silentChecks = bytesRead > watch.bytesRead ? 0 : watch.silentChecks + 1;
      watch.bytesRead = bytesRead;
      if (watch.silentChecks * CHECK_MS < timeoutMs) continue;
      this.#watches.delete(connection);
      this.#timedOut.add(connection);
      connection.abort(new Error('nothing has arrived on the connection'));
    }
  }
}

function isMonitored(connection: Connection): boolean {
  const transport = transportOf(connection);
  if (connection.status !== 'open' || transport === 'circuit') return false;
  // A WebSocket from loopback may come from a reverse proxy.
  return transport !== 'tcp' || isExternallyReachable(`${connection.remoteAddr}`);
}
