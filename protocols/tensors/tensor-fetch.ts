import { createHash } from 'node:crypto';
import type { PeerName } from '../../src/sum/origin.ts';
import { type Clock, sleep } from '../../src/support/clock.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import type { ByteStore } from '../../src/support/spool.ts';
import { type Network, streamClosed } from '../network.ts';
import { MAX_TRIES, PIECE_BYTES, RETRY_DELAY_MS } from '../snapshot/constants.ts';
import { withStallTimeout } from '../snapshot/stall.ts';
import {
  type Description,
  decodeDescription,
  encodeRequest,
  MAX_DESCRIPTION_BYTES,
  type RegionName,
  TENSORS_PROTOCOL,
  type TensorsRequest,
} from './messages.ts';

interface Components {
  readonly network: Network;
  readonly clock: Clock;
}

export interface RegionRequest {
  readonly source: PeerName;
  readonly region: RegionName;
  readonly digest: string;
  readonly bytes: number;
  readonly into: ByteStore;
  readonly onProgress?: (receivedBytes: number) => void;
}

/** Asks a connected peer what it holds. Throws STREAM_CLOSED, TIMED_OUT or MESSAGE_INVALID. */
export async function fetchDescription(components: Components, source: PeerName): Promise<Description> {
  for await (const message of responses(components, source, { kind: 'describe' }, MAX_DESCRIPTION_BYTES)) {
    return decodeDescription(message);
  }
  throw streamClosed(source, 'closed the stream without describing its tensors');
}

/**
 * Downloads a region, and resumes if the stream breaks. It times out only if the transfer stalls. Throws STREAM_CLOSED,
 * TIMED_OUT, or MESSAGE_INVALID if the content does not match the digest.
 */
export async function fetchRegion(components: Components, request: RegionRequest): Promise<void> {
  const { source, region, digest, bytes, into } = request;
  const hash = createHash('sha256');
  let offset = 0;
  for (let tries = 1; offset < bytes; tries++) {
    try {
      for await (const piece of responses(components, source, { kind: 'fetch', region, digest, offset }, PIECE_BYTES)) {
        if (piece.length !== Math.min(PIECE_BYTES, bytes - offset)) throw violation('piece', 'has the wrong length');
        into.set(piece, offset);
        hash.update(piece);
        offset += piece.length;
        request.onProgress?.(offset);
        if (offset === bytes) break;
      }
      if (offset < bytes) throw streamClosed(source, 'closed the stream while sending tensors');
    } catch (error) {
      const isTransient = isFailure(error, 'STREAM_CLOSED') || isFailure(error, 'TIMED_OUT');
      if (!isTransient || tries === MAX_TRIES || !components.network.connected.has(source)) throw error;
      await sleep(components.clock, RETRY_DELAY_MS);
    }
  }
  if (hash.digest('hex') !== digest) throw violation('digest', 'does not match the received tensors');
}

async function* responses(
  { network, clock }: Components,
  source: PeerName,
  request: TensorsRequest,
  maxMessageBytes: number,
): AsyncGenerator<Uint8Array> {
  const channel = await network.open(source, TENSORS_PROTOCOL, { maxMessageBytes });
  try {
    await withStallTimeout(clock, channel, channel.send(encodeRequest(request)));
    const messages = channel.messages()[Symbol.asyncIterator]();
    for (;;) {
      const { done, value } = await withStallTimeout(clock, channel, messages.next());
      if (done) return;
      yield value;
    }
  } finally {
    channel.abort();
  }
}

function violation(field: string, problem: string): MurmurError {
  return new MurmurError({ code: 'MESSAGE_INVALID', message: 'tensors', field, problem });
}
