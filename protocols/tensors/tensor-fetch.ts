import type { PeerName } from '../../src/sum/origin.ts';
import { invalidMessage } from '../../src/support/errors.ts';
import type { ByteStore } from '../../src/support/spool.ts';
import { Download, responsesTo, withRetries } from '../download.ts';
import { type NetworkAndClock, streamClosed } from '../network.ts';
import { PIECE_BYTES } from '../snapshot/constants.ts';
import {
  type Description,
  decodeDescription,
  encodeRequest,
  MAX_DESCRIPTION_BYTES,
  type RegionName,
  TENSORS_PROTOCOL,
} from './messages.ts';

export interface RegionRequest {
  readonly source: PeerName;
  readonly region: RegionName;
  readonly digest: string;
  readonly bytes: number;
  readonly into: ByteStore;
  readonly onProgress?: (receivedBytes: number) => void;
}

/** Asks a connected peer what it holds. Throws STREAM_CLOSED, TIMED_OUT or MESSAGE_INVALID. */
export async function fetchDescription(components: NetworkAndClock, source: PeerName): Promise<Description> {
  const to = { source, protocol: TENSORS_PROTOCOL, maxMessageBytes: MAX_DESCRIPTION_BYTES };
  for await (const message of responsesTo(components, to, encodeRequest({ kind: 'describe' })))
    return decodeDescription(message);
  throw streamClosed(source, 'closed the stream without describing its tensors');
}

/**
 * Downloads a region, and resumes if the stream breaks. It times out only if the transfer stalls. Throws STREAM_CLOSED,
 * TIMED_OUT, or MESSAGE_INVALID if the content does not match the digest.
 */
export async function fetchRegion(components: NetworkAndClock, request: RegionRequest): Promise<void> {
  const { source, region, digest, bytes, into } = request;
  const to = { source, protocol: TENSORS_PROTOCOL, maxMessageBytes: PIECE_BYTES };
  const download = new Download('tensors', bytes, into);
  const attempt = async () => {
    const resume = encodeRequest({ kind: 'fetch', region, digest, offset: download.offset });
    for await (const piece of responsesTo(components, to, resume)) {
      download.add(piece);
      request.onProgress?.(download.offset);
      if (download.isComplete) return;
    }
    throw streamClosed(source, 'closed the stream while sending tensors');
  };
  if (!download.isComplete) await withRetries(components, attempt, () => components.network.connected.has(source));
  if (!download.hasDigest(digest)) throw invalidMessage('tensors', 'digest', 'does not match the received tensors');
}
