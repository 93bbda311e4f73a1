import * as z from 'zod';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { withStallTimeout } from '../download.ts';
import { packTuple } from '../flat-tuple.ts';
import { answerOnce, type Network, type NetworkAndClock, type Path, paths, streamClosed } from '../network.ts';
import { STATUS_MAX_ADDRESSES } from '../status/constants.ts';
import { decodeTuple, listField, peerNameField } from '../tuples.ts';

/** A peer answers each channel of this protocol with how it is connected to the other members. */
const PATHS_PROTOCOL = '/murmuration/paths/1';
/** A peer of a larger swarm lists only this many members. */
export const MAX_LISTED_PATHS = 64;
const MAX_MESSAGE_BYTES = 2 ** 18;

export interface MemberPath {
  readonly name: PeerName;
  readonly shard: number | null;
  /** Null if the two peers are not connected. */
  readonly path: Path | null;
  readonly addresses: readonly string[];
}

export interface PathList {
  /** The shard of the peer that answered. */
  readonly shard: number | null;
  readonly members: readonly MemberPath[];
}

const shardField = z.int().min(0).max(MAX_PEERS).nullable();
const memberField = z.tuple([
  peerNameField,
  shardField,
  z.enum(paths).nullable(),
  // Tuples nest only three deep, so the addresses are joined by spaces.
  z.string().transform((text) => text.split(' ', STATUS_MAX_ADDRESSES).filter(Boolean)),
]);
const messageSchema = z.tuple([shardField, listField(memberField, MAX_LISTED_PATHS)]);

/** Serves this peer's paths to `murmur doctor` and to joining peers. Must be called before the network starts. */
export function servePaths(network: Network, list: () => PathList): void {
  network.handle(PATHS_PROTOCOL, { maxMessageBytes: 0 }, async (channel) => {
    const { shard, members } = list();
    const rows = members
      .slice(0, MAX_LISTED_PATHS)
      .map((each) => [each.name, each.shard, each.path, each.addresses.join(' ')]);
    await answerOnce(channel, packTuple([shard, rows]));
  });
}

/** Asks a connected peer for its paths. Throws STREAM_CLOSED, TIMED_OUT or MESSAGE_INVALID. */
export async function fetchPaths({ network, clock }: NetworkAndClock, peer: PeerName): Promise<PathList> {
  const channel = await network.open(peer, PATHS_PROTOCOL, { maxMessageBytes: MAX_MESSAGE_BYTES });
  try {
    const first = await withStallTimeout(clock, channel, channel.messages()[Symbol.asyncIterator]().next());
    if (first.done) throw streamClosed(peer, 'closed the stream without listing its paths');
    const [shard, rows] = decodeTuple('paths', first.value, messageSchema, MAX_MESSAGE_BYTES);
    return { shard, members: rows.map(([name, shard, path, addresses]) => ({ name, shard, path, addresses })) };
  } finally {
    channel.abort();
  }
}
