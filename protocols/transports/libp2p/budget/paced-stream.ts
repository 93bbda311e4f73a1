import type { Stream } from '@libp2p/interface';
import type { AbstractStream } from '@libp2p/utils';
import { SETUP_BYTES } from './constants.ts';
import type { TrafficClass, UploadShaper } from './upload-shaper.ts';

/** The internals of a libp2p stream that move its write buffer to the multiplexer. */
type BufferedStream = Pick<AbstractStream, 'sendData' | 'writableNeedsDrain' | 'safeDispatchEvent'> & {
  /** Returns whether the stream can accept more data. */
  processSendQueue(): boolean;
};

/** The protocols that serve bulk data, by the name in `/murmuration/<name>/<version>`. */
const BULK_PROTOCOLS = new Map<string | undefined, TrafficClass>([
  ['updates', 'updates'],
  ['replica', 'transfers'],
  ['tensors', 'transfers'],
  ['run-files', 'transfers'],
]);

/** Returns the class of the responses of a protocol, or null if they are control traffic. */
export function trafficClassOf(protocol: string): TrafficClass | null {
  return BULK_PROTOCOLS.get(protocol.split('/')[2]) ?? null;
}

/**
 * Makes a stream send only what the shaper allows. The rest stays in its write buffer, so writers see the same
 * backpressure as from a full window, and the other streams of the connection are not held up.
 */
export function pace(stream: Stream, shaper: UploadShaper, trafficClass: TrafficClass): void {
  const buffered = stream as unknown as BufferedStream;
  const sendData = buffered.sendData.bind(buffered);
  let granted = 0;
  let setupBytes = trafficClass === 'updates' ? 0 : SETUP_BYTES;
  const turn = (bytes: number) => {
    granted = bytes;
    buffered.writableNeedsDrain = false;
    try {
      // A `drain` event after every piece would make a relay's pipe refill the buffer faster than it empties.
      if (buffered.processSendQueue()) buffered.safeDispatchEvent('drain');
    } catch {
      // The stream aborts itself on this error, and its `close` event notifies the writer.
    }
    granted = 0;
  };
  buffered.sendData = (data) => {
    setupBytes -= data.byteLength;
    if (setupBytes >= 0) return sendData(data);
    const allowed = Math.min(data.byteLength, granted || shaper.available(trafficClass));
    granted = 0;
    const result = sendData(data.sublist(0, allowed));
    shaper.spend(trafficClass, result.sentBytes);
    if (!result.canSendMore || allowed === data.byteLength) return result;
    shaper.wait(trafficClass, turn);
    return { sentBytes: result.sentBytes, canSendMore: false };
  };
  stream.addEventListener('close', () => shaper.cancel(trafficClass, turn));
}
