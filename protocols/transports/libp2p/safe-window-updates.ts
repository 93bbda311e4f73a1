import type { StreamMuxerFactory } from '@libp2p/interface';

/** The internals of a yamux muxer that write a frame, and that close its streams without writing any. */
interface FrameWriter {
  sendFrame(header: { readonly type: number; readonly flag: number }, data?: unknown): boolean;
  onTransportClosed(error: Error): void;
}

const WINDOW_UPDATE = 1;
/** The FIN and RST flags. Their frames are written for a caller, which gets the error. */
const ENDS_STREAM = 0b1100;

/**
 * Makes a window update that cannot be written close the muxer's streams instead of throwing. yamux opens a stream with a
 * window update from a microtask, so a connection that closed just before it would cause an uncaught exception.
 */
export function withSafeWindowUpdates(factory: StreamMuxerFactory): StreamMuxerFactory {
  return {
    protocol: factory.protocol,
    createStreamMuxer(connection) {
      const muxer = factory.createStreamMuxer(connection);
      const writer = muxer as unknown as FrameWriter;
      const sendFrame = writer.sendFrame.bind(muxer);
      writer.sendFrame = (header, data) => {
        try {
          return sendFrame(header, data);
        } catch (error) {
          if (header.type !== WINDOW_UPDATE || (header.flag & ENDS_STREAM) !== 0) throw error;
          writer.onTransportClosed(error as Error);
          return false;
        }
      };
      return muxer;
    },
  };
}
