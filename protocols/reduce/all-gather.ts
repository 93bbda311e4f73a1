import { bytesOfEntries } from '../../src/support/bytes.ts';
import { invalidMessage } from '../../src/support/errors.ts';
import type { AllReduceInput } from './all-reduce.ts';
import type { Contribution } from './messages.ts';

/** Returns the number of integers in a message with this many bytes. The first one holds the number of bytes. */
export function gatheredLength(bytes: number): number {
  return 1 + Math.ceil(bytes / Int32Array.BYTES_PER_ELEMENT);
}

/** Sends `bytes` to every other peer, and returns theirs. Throws STREAM_CLOSED if a peer leaves, or MESSAGE_INVALID. */
export async function allGather(
  { channels, peers, turn, share, signal }: Omit<AllReduceInput, 'own'>,
  bytes: Uint8Array,
): Promise<{ share: Contribution; bytes: Uint8Array }[]> {
  const others = peers.filter((name) => name !== channels.self);
  const values = new Int32Array(gatheredLength(bytes.length));
  values[0] = bytes.length;
  new Uint8Array(values.buffer).set(bytes, Int32Array.BYTES_PER_ELEMENT);
  const [parts] = await Promise.all([
    Promise.all(others.map((name) => channels.receive(name, { turn, step: 0 }, signal))),
    ...others.map((name) => channels.send(name, { turn, step: 0, shares: [share], values })),
  ]);
  return parts.map(({ shares, values }) => {
    const length = values[0] ?? -1;
    if (shares.length === 1 && length >= 0 && gatheredLength(length) === values.length)
      return { share: shares[0]!, bytes: bytesOfEntries(values.subarray(1)).subarray(0, length) };
    throw invalidMessage('all-gather message', 'values', 'must hold exactly one frame');
  });
}
