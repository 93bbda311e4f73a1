import type { Candidates } from '../../../src/codecs/candidates.ts';
import { type CandidateEncoder, encodeWithDeadZone } from '../../../src/codecs/dead-zone-encoder.ts';
import { type CodedUpdate, MAX_SPARSE_RATE, MIN_DENSE_RATE } from '../../../src/codecs/rate-encoder.ts';
import { inModel, sliceContextOf } from '../../../src/codecs/slices.ts';
import type { Range } from '../../../src/sum/delta.ts';
import type { PartEncoder } from './partition-publisher.ts';
import type { PublisherComponents } from './publisher.ts';
import { atPlannedRate } from './rate-codec.ts';

/** Threads that select and encode. */
export interface EncodingThreads {
  readonly count: number;
  /** Like a `CandidateEncoder`, for the slice of this range of the model. */
  encode(candidates: readonly Candidates[], rate: number, range: Range): ReturnType<CandidateEncoder>;
}

/**
 * Like `atPlannedRate`, with the dead-zone code for streamed partitions. A peer that is alone sends every entry. With
 * threads, the next updates of a partition are encoded while the current one is published.
 */
export function inStream(components: PublisherComponents, threads: EncodingThreads | null): PartEncoder {
  const { config, replica } = components;
  const whole = atPlannedRate(components);
  /** The updates that are being encoded, by partition and then by their first position. */
  const started = new WeakMap<object, Map<number, Promise<CodedUpdate>>>();
  return async (part) => {
    const { range, rate = MAX_SPARSE_RATE, stream } = part;
    // Only the sign code can be scaled down to the norm limit of untrusted peers.
    if (stream === undefined || config.maxUpdateNorm !== null || rate >= MIN_DENSE_RATE) return whole(part);
    const encode = (range: Range) => {
      const context = sliceContextOf(config.layout, range, replica.unit);
      const residual = replica.residual.subarray(context.base);
      const onThread: CandidateEncoder = (candidates) => threads!.encode(candidates, rate, range);
      const coding = encodeWithDeadZone(residual, rate, context, threads ? onThread : undefined);
      const update = coding.then((coded) => ({ ...coded, delta: inModel(coded.delta, context) }));
      // It is never awaited if the rest of the partition is skipped.
      update.catch(() => {});
      return update;
    };
    const updates = started.get(stream) ?? new Map<number, Promise<CodedUpdate>>();
    started.set(stream, updates);
    const index = stream.ranges.findIndex(({ low }) => low === range.low);
    for (const next of stream.ranges.slice(index, index + 1 + (threads?.count ?? 0)))
      if (!updates.has(next.low)) updates.set(next.low, encode(next));
    const coded = await updates.get(range.low)!;
    updates.delete(range.low);
    return coded;
  };
}

/** Encodes updates that change nothing. */
export function withoutEntries({ config, replica }: PublisherComponents): PartEncoder {
  // Pages that are only read take no memory.
  let zeros: Float32Array | undefined;
  return async ({ range }) => {
    zeros ??= new Float32Array(config.layout.size);
    const context = sliceContextOf(config.layout, range, replica.unit);
    const coded = await encodeWithDeadZone(zeros, MAX_SPARSE_RATE, context);
    return { ...coded, delta: inModel(coded.delta, context) };
  };
}
