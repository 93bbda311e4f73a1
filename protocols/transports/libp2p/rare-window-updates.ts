import type { Stream, StreamMuxerFactory } from '@libp2p/interface';

/** Internals of a yamux stream that libp2p's `Stream` interface does not expose. */
export interface WindowedStream {
  /** Size of the receive window, in bytes. */
  recvWindow: number;
  /** Bytes of the window that the sender has not used yet. */
  recvWindowCapacity: number;
  state: number;
  sendWindowUpdate(): void;
}

/** The method that a libp2p muxer calls for each inbound stream. */
interface RemoteStreams {
  onRemoteStream(stream: Stream): void;
}

/** yamux's `Established` state. In earlier states, a window update also opens the stream and must not be delayed. */
const ESTABLISHED = 3;

/**
 * Fraction of the window consumed before an update is sent. At 1/2, two chunks (`CHUNK_BYTES`) could not be in flight
 * at once.
 */
const UPDATE_THRESHOLD = 1 / 4;

/**
 * Makes yamux streams send a window update only after a sizable part of the window has been consumed, as other yamux
 * implementations do. The JavaScript one sends an update after every message, which costs two extra packets (the update
 * and its TCP acknowledgment) for a frame that may itself be only two packets long.
 */
export function withRareWindowUpdates(factory: StreamMuxerFactory): StreamMuxerFactory {
  return {
    protocol: factory.protocol,
    createStreamMuxer(connection) {
      const muxer = factory.createStreamMuxer(connection);
      const createStream = muxer.createStream.bind(muxer);
      muxer.createStream = async (options) => updateRarely(await createStream(options));
      // Patch the method instead of listening for the event, because an early stream is held until a listener is added.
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
    if (windowed.state !== ESTABLISHED || read >= UPDATE_THRESHOLD * windowed.recvWindow) update();
  };
  return stream;
}
