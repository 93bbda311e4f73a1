import * as z from 'zod';
import type { PeerName } from '../../src/sum/origin.ts';
import { invalidMessage } from '../../src/support/errors.ts';
import { responsesTo, withStallTimeout } from '../download.ts';
import { packTuple } from '../flat-tuple.ts';
import { type Channel, type NetworkAndClock, streamClosed } from '../network.ts';
import { MAX_TRANSFERS, PIECE_BYTES } from '../snapshot/constants.ts';
import { decodeTuple } from '../tuples.ts';

/** The request names a file. The response is its content in pieces, followed by an empty message. */
const RUN_FILES_PROTOCOL = '/murmuration/run-files/1';
const MAX_REQUEST_BYTES = 32;

/** The files that a peer needs in order to join with only an invitation. */
const runFiles = ['manifest', 'start'] as const;
export type RunFile = (typeof runFiles)[number];

/**
 * Serves the manifest and the initial weights to any connected peer, so use it only on a network with a key. Must be
 * called before the network starts.
 *
 * @param read Yields the content of a file in chunks of any size. It throws if the run has no such file.
 */
export function serveRunFiles(
  { network, clock }: NetworkAndClock,
  read: (file: RunFile) => AsyncIterable<Uint8Array>,
): void {
  let transfers = 0;
  const serve = async (channel: Channel) => {
    const send = (bytes: Uint8Array) => withStallTimeout(clock, channel, channel.send(bytes));
    const first = await withStallTimeout(clock, channel, channel.messages()[Symbol.asyncIterator]().next());
    if (first.done) return channel.abort();
    const [file] = decodeTuple('run file request', first.value, z.tuple([z.enum(runFiles)]), MAX_REQUEST_BYTES);
    for await (const chunk of read(file)) {
      for (let at = 0; at < chunk.length; at += PIECE_BYTES) await send(chunk.subarray(at, at + PIECE_BYTES));
    }
    await send(new Uint8Array(0));
    await withStallTimeout(clock, channel, channel.close());
  };
  network.handle(RUN_FILES_PROTOCOL, { maxMessageBytes: MAX_REQUEST_BYTES }, (channel) => {
    if (transfers >= MAX_TRANSFERS) return channel.abort();
    transfers++;
    // After a reset, the requester tries again or asks another peer.
    serve(channel)
      .catch(() => channel.abort())
      .finally(() => transfers--);
  });
}

/**
 * Downloads a file from a connected peer. Throws STREAM_CLOSED, TIMED_OUT, or MESSAGE_INVALID if it is larger than
 * `maxBytes`.
 */
export async function* fetchRunFile(
  components: NetworkAndClock,
  { source, file, maxBytes }: { readonly source: PeerName; readonly file: RunFile; readonly maxBytes: number },
): AsyncGenerator<Uint8Array> {
  const to = { source, protocol: RUN_FILES_PROTOCOL, maxMessageBytes: PIECE_BYTES };
  let bytes = 0;
  for await (const piece of responsesTo(components, to, packTuple([file]))) {
    if (piece.length === 0) return;
    bytes += piece.length;
    if (bytes > maxBytes) throw invalidMessage('run file', file, `exceeds the limit of ${maxBytes} bytes`);
    yield piece;
  }
  throw streamClosed(source, `sent only part of the ${file} file`);
}
