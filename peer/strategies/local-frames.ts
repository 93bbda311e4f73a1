import type { Contribution } from '../../protocols/reduce/messages.ts';
import type { Frame } from '../../protocols/updates/frame.ts';
import { denseInt32Codec } from '../../src/codecs/dense.ts';
import { fixedPointValuesCodec, writeValues } from '../../src/codecs/fixed-point-values.ts';
import type { Range } from '../../src/sum/delta.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import type { VersionVector } from '../../src/sum/version-vector.ts';
import { bytesOfEntries } from '../../src/support/bytes.ts';
import type { CodedDelta } from '../accumulator/update-frames.ts';

type FrameHeader = Pick<Frame, 'from' | 'to' | 'samples' | 'publishedAtMs' | 'residualMs'>;
type SumHeader = Pick<Frame, 'publishedAtMs' | 'residualMs' | 'partition' | 'partitions'>;

/** Wraps a change to the whole model in a frame, so that a baseline can pass it to the accumulator through the inbox. */
export function denseFrame(change: Int32Array, header: FrameHeader): Frame {
  return wholeModelFrame(denseInt32Codec.id, bytesOfEntries(change), header);
}

/** Returns an update that changes nothing in a range. */
export function emptyUpdate(range: Range): CodedDelta {
  const [positions, values] = [new Uint32Array(0), new Int32Array(0)];
  const encoded = { magnitudes: [], payload: writeValues(positions, values, range) };
  return { code: fixedPointValuesCodec.id, encoded, delta: { positions, offset: range.low, values } };
}

/**
 * Yields the next frame of each peer that contributed to a reduction. The individual updates cannot be recovered from
 * their sum, so the first frame carries the whole sum and the others are empty.
 */
export function* framesOfSum(
  shares: readonly Contribution[],
  sum: Int32Array,
  { publishedAtMs, residualMs, partition, partitions }: SumHeader,
  arrived: VersionVector,
): Generator<[OriginKey, Frame]> {
  const empty = emptyUpdate({ low: 0, high: sum.length }).encoded.payload;
  for (const [index, { origin, samples }] of shares.entries()) {
    const from = arrived.get(origin);
    const header = { from, to: from + 1, samples, publishedAtMs, residualMs };
    const frame = index === 0 ? denseFrame(sum, header) : wholeModelFrame(fixedPointValuesCodec.id, empty, header);
    yield [origin, { ...frame, partition, partitions }];
  }
}

function wholeModelFrame(code: number, payload: Uint8Array, header: FrameHeader): Frame {
  return { ...header, partition: 0, partitions: 1, magnitudes: [], code, payload, fingerprint: null, signature: null };
}
