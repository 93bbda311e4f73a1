import type { Connection, Stream } from '@libp2p/interface';
import * as z from 'zod';
import type { PeerName } from '../../../../src/sum/origin.ts';
import { packTuple } from '../../../flat-tuple.ts';
import { answerOnce, streamClosed } from '../../../network.ts';
import { decodeTuple, peerNameField } from '../../../tuples.ts';
import { StreamChannel } from '../stream-channel.ts';
import { MAX_LISTED_PEERS } from './constants.ts';

/** A relay answers each stream of this protocol with the names of peers that can be dialed through it. */
export const RENDEZVOUS_PROTOCOL = '/murmuration/rendezvous/1';
const MAX_LIST_BYTES = 4096;
const listSchema = z.array(peerNameField).max(MAX_LISTED_PEERS);

export async function sendPeerList(stream: Stream, remote: PeerName, peers: readonly PeerName[]): Promise<void> {
  const channel = new StreamChannel(remote, stream, { maxMessageBytes: 0 });
  await answerOnce(channel, packTuple(peers.slice(0, MAX_LISTED_PEERS)));
}

/** Asks a relay for its peers. Throws if it does not answer with a valid list. */
export async function fetchPeerList(relay: Connection, signal: AbortSignal): Promise<PeerName[]> {
  const remote = relay.remotePeer.toString();
  const stream = await relay.newStream(RENDEZVOUS_PROTOCOL);
  const channel = new StreamChannel(remote, stream, { maxMessageBytes: MAX_LIST_BYTES, signal });
  try {
    for await (const message of channel.messages()) {
      return decodeTuple('rendezvous', message, listSchema, MAX_LIST_BYTES);
    }
    throw streamClosed(remote, 'closed the stream without listing its peers');
  } finally {
    channel.close().catch(() => channel.abort());
  }
}
