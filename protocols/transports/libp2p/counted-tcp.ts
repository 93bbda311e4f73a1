import type { Socket } from 'node:net';
import type { MultiaddrConnection, Transport, Upgrader } from '@libp2p/interface';
import { tcp } from '@libp2p/tcp';
import type { Traffic } from '../../network.ts';

/** The write method of a libp2p TCP connection. */
export interface ByteSink {
  sendData(data: Iterable<Uint8Array>): { sentBytes: number; canSendMore: boolean };
}

/** Payload and header size (Ethernet + IP + TCP) of a full packet. */
const PACKET_BYTES = 1_448;
const HEAD_BYTES = 14 + 20 + 32;

type ByteCounts = Pick<Socket, 'bytesRead' | 'bytesWritten'>;

/** Counts the bytes on one node's connections, including handshakes, encryption, multiplexing and control traffic. */
export class SocketCounter {
  readonly #sockets = new Set<ByteCounts>();
  #closedSent = 0;
  #closedReceived = 0;
  #packets = 0;

  watch(socket: Socket): void {
    socket.once('close', this.track(socket));
  }

  /** Counts a connection of any transport. Returns the function to call when it has closed. */
  track(socket: ByteCounts): () => void {
    this.#sockets.add(socket);
    return () => {
      this.#sockets.delete(socket);
      this.#closedSent += socket.bytesWritten;
      this.#closedReceived += socket.bytesRead;
    };
  }

  /** Estimates the packets for one write, assuming that it is sent separately and triggers one TCP acknowledgment. */
  wrote(bytes: number): void {
    this.#packets += Math.ceil(bytes / PACKET_BYTES) + 1;
  }

  traffic(): Omit<Traffic, 'sentByKind'> {
    let bytesSent = this.#closedSent;
    let bytesReceived = this.#closedReceived;
    for (const socket of this.#sockets) {
      bytesSent += socket.bytesWritten;
      bytesReceived += socket.bytesRead;
    }
    return { bytesSent, bytesReceived, headBytes: this.#packets * HEAD_BYTES };
  }
}

/**
 * Returns a TCP transport that counts every connection's bytes from the start. It hooks into the upgrader, which all
 * inbound and outbound connections pass through. Global counters would not work, as nodes can share a process.
 */
export function countedTcp(counter: SocketCounter): (components: Parameters<ReturnType<typeof tcp>>[0]) => Transport {
  return (components) => {
    const transport: Transport = tcp()(components);
    const dial = transport.dial.bind(transport);
    const createListener = transport.createListener.bind(transport);
    transport.dial = (address, options) => dial(address, { ...options, upgrader: counted(options.upgrader, counter) });
    transport.createListener = (options) =>
      createListener({ ...options, upgrader: counted(options.upgrader, counter) });
    return transport;
  };
}

function counted(upgrader: Upgrader, counter: SocketCounter): Upgrader {
  return Object.assign(Object.create(upgrader) as Upgrader, {
    upgradeInbound(...[connection, options]: Parameters<Upgrader['upgradeInbound']>) {
      prepare(connection, counter);
      return upgrader.upgradeInbound(connection, options);
    },
    upgradeOutbound(...[connection, options]: Parameters<Upgrader['upgradeOutbound']>) {
      prepare(connection, counter);
      return upgrader.upgradeOutbound(connection, options);
    },
  });
}

function prepare(connection: MultiaddrConnection, counter: SocketCounter): void {
  const socket = socketOf(connection);
  counter.watch(socket);
  gatherWrites(connection as unknown as ByteSink, socket, (bytes) => counter.wrote(bytes));
}

/** Returns the transport's private socket, the only source of exact byte counts. A test checks that this works. */
function socketOf(connection: MultiaddrConnection): Socket {
  return (connection as unknown as { socket: Socket }).socket;
}

/**
 * Patches a connection to write all pieces of a send with one system call. By default, libp2p makes one call per piece,
 * and an encrypted message has at least four: length, header, body and tag.
 *
 * @param onWrite called with the number of bytes in each write
 */
export function gatherWrites(connection: ByteSink, socket: Socket, onWrite = (_bytes: number) => {}): void {
  connection.sendData = (data) => {
    let sentBytes = 0;
    socket.cork();
    for (const piece of data) {
      sentBytes += piece.byteLength;
      socket.write(piece);
    }
    socket.uncork();
    onWrite(sentBytes);
    // The result of `write` is unusable here, because it counts corked data. If `canSendMore` is false, a `drain` or
    // `close` event follows.
    const canSendMore = !socket.destroyed && socket.writableLength < socket.writableHighWaterMark;
    return { sentBytes, canSendMore };
  };
}
