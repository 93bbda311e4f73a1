import { addTo } from '../../src/kernels/elementwise.ts';
import { partitionRange } from '../../src/sum/delta.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { Contribution } from './messages.ts';
import type { ReduceChannels } from './reduce-channels.ts';

/** One peer's input to an all-reduce. */
export interface AllReduceInput {
  readonly channels: ReduceChannels;
  /** All participants, in the same order on every peer. */
  readonly peers: readonly PeerName[];
  /** Number of rounds that the swarm completed before this one. */
  readonly turn: number;
  readonly own: Int32Array;
  readonly share: Contribution;
  readonly signal: AbortSignal;
}

/** The sum of all peers' vectors, and each peer's contribution record, starting with this peer's. */
export interface AllReduceResult {
  readonly total: Int32Array;
  readonly shares: readonly Contribution[];
}

/**
 * Ring all-reduce (Patarasuk and Yuan, Bandwidth optimal all-reduce algorithms, 2009): a reduce-scatter followed by an
 * all-gather. Each peer sends at most twice the size of the vector, regardless of the number of peers.
 */
async function ringAllReduce({ channels, peers, turn, own, share, signal }: AllReduceInput): Promise<AllReduceResult> {
  const at = peers.indexOf(channels.self);
  const count = peers.length;
  const previous = peers.at(at - 1)!;
  const next = peers[(at + 1) % count]!;
  const total = own.slice();
  const shares = [share];
  const chunk = (part: number) => {
    const { low, high } = partitionRange((part + 2 * count) % count, count, total.length);
    return total.subarray(low, high);
  };
  for (let step = 0; step < 2 * (count - 1); step++) {
    const adds = step < count - 1;
    const into = chunk(at - step - 1);
    const outgoing = { turn, step, shares: adds ? shares.slice(-1) : [], values: chunk(at - step) };
    const expected = { turn, step, length: into.length };
    const [part] = await Promise.all([channels.receive(previous, expected, signal), channels.send(next, outgoing)]);
    if (adds) addTo(into, part.values);
    else into.set(part.values);
    shares.push(...part.shares);
  }
  return { total, shares };
}

/** Parameter-server all-reduce. The first peer, which also trains, collects all vectors and sends back the sum. */
async function serverAllReduce({
  channels,
  peers,
  turn,
  own,
  share,
  signal,
}: AllReduceInput): Promise<AllReduceResult> {
  const [server, ...workers] = peers as [string, ...string[]];
  const { length } = own;
  if (channels.self !== server) {
    const [sum] = await Promise.all([
      channels.receive(server, { turn, step: 1, length }, signal),
      channels.send(server, { turn, step: 0, shares: [share], values: own }),
    ]);
    return { total: sum.values, shares: [share, ...sum.shares.filter(({ origin }) => origin !== share.origin)] };
  }
  const parts = await Promise.all(workers.map((name) => channels.receive(name, { turn, step: 0, length }, signal)));
  const total = own.slice();
  for (const { values } of parts) addTo(total, values);
  const shares = [share, ...parts.flatMap((part) => part.shares)];
  await Promise.all(workers.map((name) => channels.send(name, { turn, step: 1, shares, values: total })));
  return { total, shares };
}

/** The all-reduce algorithms by name. Each throws STREAM_CLOSED if a peer leaves, or MESSAGE_INVALID. */
export const allReduceAlgorithms = { ring: ringAllReduce, server: serverAllReduce } as const satisfies Record<
  string,
  (addends: AllReduceInput) => Promise<AllReduceResult>
>;
export type AllReduceAlgorithm = keyof typeof allReduceAlgorithms;
