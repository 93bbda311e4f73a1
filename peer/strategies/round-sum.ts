import { allGather } from '../../protocols/reduce/all-gather.ts';
import {
  type AllReduceAlgorithm,
  type AllReduceInput,
  type AllReduceResult,
  allReduceAlgorithms,
} from '../../protocols/reduce/all-reduce.ts';
import type { Contribution } from '../../protocols/reduce/messages.ts';
import { extentOf } from '../../src/codecs/gaps.ts';
import { invalidUpdate } from '../../src/codecs/update-codec.ts';
import type { Delta, Range } from '../../src/sum/delta.ts';
import { isWithin } from '../../src/sum/fixed-point.ts';
import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import { invalidMessage } from '../../src/support/errors.ts';

/** `gather` sends each peer's frame to all others, which keeps a compressed update small. */
export type Reduction = AllReduceAlgorithm | 'gather';

/** How `gather` sends and reads the updates of a round. */
export interface RoundFrames {
  readonly range: Range;
  readonly encodeOwn: () => Uint8Array;
  readonly decode: (origin: OriginKey, frame: Uint8Array) => Delta;
}

/** Sums one update of each peer. Throws MESSAGE_INVALID and STREAM_CLOSED. */
export async function sumRound(sum: Reduction, input: AllReduceInput, frames: RoundFrames): Promise<AllReduceResult> {
  const result = await (sum === 'gather' ? sumFrames(input, frames) : allReduceAlgorithms[sum](input));
  requireOneShareEach(result.shares, input.peers);
  return result;
}

async function sumFrames(input: AllReduceInput, { range, encodeOwn, decode }: RoundFrames): Promise<AllReduceResult> {
  const total = input.own.slice();
  const others = await allGather(input, encodeOwn());
  for (const { share, bytes } of others) addInRange(total, decode(share.origin, bytes), range);
  return { total, shares: [input.share, ...others.map(({ share }) => share)] };
}

/** Throws MESSAGE_INVALID. */
export function requireOneShareEach(shares: readonly Contribution[], peers: readonly PeerName[]): void {
  const names = new Set(shares.map(({ origin }) => peerOf(origin)));
  if (shares.length !== peers.length || !peers.every((name) => names.has(name)))
    throw invalidMessage('sum', 'shares', 'must contain exactly one entry per peer');
}

/** Any peer that forwarded a sum may have altered it, so it has the bounds of a single update. Throws MESSAGE_INVALID. */
export function requireBounded(sum: Int32Array): void {
  if (!isWithin(sum)) throw invalidMessage('sum', 'values', 'are out of bounds');
}

/** Adds a delta to the sum of a range, and returns that. Throws MESSAGE_INVALID if the delta is not within the range. */
export function addInRange(sum: Int32Array, delta: Delta, range: Range): Int32Array {
  const { positions, offset, values } = delta;
  const { low, high } = extentOf(delta);
  if (values.length > 0 && (low < range.low || high > range.high))
    throw invalidUpdate('payload', 'is for another partition than this round');
  for (let i = 0; i < values.length; i++) sum[offset - range.low + (positions?.[i] ?? i)]! += values[i]!;
  return sum;
}
