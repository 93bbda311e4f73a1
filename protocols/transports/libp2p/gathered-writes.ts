import type { Socket } from 'node:net';

/** The write method of a libp2p TCP connection. */
export interface ByteSink {
  sendData(data: Iterable<Uint8Array>): { sentBytes: number; canSendMore: boolean };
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
