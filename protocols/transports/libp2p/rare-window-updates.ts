import type { Stream, StreamMuxerFactory } from '@libp2p/interface';

/** What a stream of yamux has, and libp2p's interface does not tell. */
export interface WindowedStream {
  /** The most bytes that its sender may be ahead. */
  recvWindow: number;
  /** How many of them it may still send. */
  recvWindowCapacity: number;
  state: number;
  sendWindowUpdate(): void;
}

/** What a muxer of libp2p calls for each stream that the remote opens. */
interface RemoteStreams {
  onRemoteStream(stream: Stream): void;
}

/** In yamux' states; before it an update also opens the stream. */
const ESTABLISHED = 3;

/** The part of a window that is read before its sender is told. With half of it two chunks would not overlap (see `CHUNK_BYTES`). */
const TOLD_PART = 1 / 4;

/**
 * Has the streams of yamux tell of room in their windows only where a good part has been read, as its other implementations do. This one
 * tells after every message: a packet of its own, and one that says that it has come, for updates of two packets.
 */
export function withRareWindowUpdates(factory: StreamMuxerFactory): StreamMuxerFactory {
  return {
    protocol: factory.protocol,
    createStreamMuxer(connection) {
      const muxer = factory.createStreamMuxer(connection);
      const createStream = muxer.createStream.bind(muxer);
      muxer.createStream = async (options) => updateRarely(await createStream(options));
      // Not by its event: a stream that comes before anybody listens for it is kept until then.
      const inbound = muxer as unknown as RemoteStreams;
      const onRemoteStream = inbound.onRemoteStream.bind(muxer);
      inbound.onRemoteStream = (stream) => onRemoteStream(updateRarely(stream));
      return muxer;
    },
  };
}

function updateRarely<S extends Stream>(stream: S): S {
  const windowed = stream as unknown as WindowedStream;
  const update = windowed.sendWindowUpdate.bind(windowed);
  windowed.sendWindowUpdate = () => {
    const read = windowed.recvWindow - windowed.recvWindowCapacity;
    if (windowed.state !== ESTABLISHED || read >= TOLD_PART * windowed.recvWindow) update();
  };
  return stream;
}
