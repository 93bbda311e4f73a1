import type { PeerName } from '../../src/sum/origin.ts';
import { isFailure } from '../../src/support/errors.ts';
import type { ReadableBytes } from '../../src/support/spool.ts';
import { withStallTimeout } from '../download.ts';
import type { Channel, NetworkAndClock } from '../network.ts';
import { PIECE_BYTES } from '../snapshot/constants.ts';
import {
  type Description,
  decodeRequest,
  encodeDescription,
  MAX_REQUEST_BYTES,
  type RegionName,
  TENSORS_PROTOCOL,
} from './messages.ts';

export interface TensorSourceInit {
  /** Resolves to whether `peer` has passed the handshake. Other peers get only the description. */
  readonly admits: (peer: PeerName) => Promise<boolean>;
  readonly describe: (peer: PeerName) => Description;
  /** Returns the content of a region, or null if it does not have this digest. */
  readonly contentOf: (region: RegionName, digest: string) => ReadableBytes | null;
  readonly onProgress?: (peer: PeerName, region: RegionName, sentBytes: number, totalBytes: number) => void;
}

/** Serves this peer's description and tensors. Must be called before the network starts. */
export function serveTensors({ network, clock }: NetworkAndClock, init: TensorSourceInit): void {
  const serve = async (channel: Channel) => {
    const send = (bytes: Uint8Array) => withStallTimeout(clock, channel, channel.send(bytes));
    const first = await withStallTimeout(clock, channel, channel.messages()[Symbol.asyncIterator]().next());
    if (first.done) return channel.abort();
    const request = decodeRequest(first.value);
    if (request.kind === 'describe') await send(encodeDescription(init.describe(channel.remote)));
    else {
      const content = (await init.admits(channel.remote)) ? init.contentOf(request.region, request.digest) : null;
      if (content === null) return channel.abort();
      for (let at = request.offset; at < content.length; at += PIECE_BYTES) {
        await send(content.subarray(at, at + PIECE_BYTES));
        init.onProgress?.(channel.remote, request.region, Math.min(content.length, at + PIECE_BYTES), content.length);
      }
    }
    await withStallTimeout(clock, channel, channel.close());
  };
  network.handle(TENSORS_PROTOCOL, { maxMessageBytes: MAX_REQUEST_BYTES }, (channel) => {
    serve(channel).catch((error) => {
      channel.abort();
      // The requester sees the reset, and retries or reports it.
      if (!isFailure(error)) throw error;
    });
  });
}
