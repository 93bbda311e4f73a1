import { deadZoneCodec } from '../../../src/codecs/dead-zone.ts';
import { encodeWithDeadZone } from '../../../src/codecs/dead-zone-encoder.ts';
import { type CodedUpdate, encodeDensely, MAX_SPARSE_RATE, MIN_DENSE_RATE } from '../../../src/codecs/rate-encoder.ts';
import { inModel, narrowed, sliceContextOf } from '../../../src/codecs/slices.ts';
import type { CodecContext } from '../../../src/codecs/update-codec.ts';
import type { Job, JobPool } from '../../../src/compute/job-pool.ts';
import type { DeltaMemory } from '../delta-memory.ts';
import type { PartEncoder } from './partition-publisher.ts';
import type { PublisherComponents } from './publisher.ts';
import { atPlannedRate } from './rate-codec.ts';

export const encodeJob: Job<{ residual: Float32Array; rate: number; context: CodecContext }, CodedUpdate> = {
  name: 'encode',
  run: ({ residual, rate, context }) =>
    (rate < MIN_DENSE_RATE ? encodeWithDeadZone : encodeDensely)(residual, rate, context),
};

/**
 * Like `atPlannedRate`, with the dead-zone code for streamed partitions. A peer that is alone sends every entry. The
 * caller has to release each `LeasedDelta`.
 */
export function inStream(components: PublisherComponents, pool: JobPool, memory: DeltaMemory | null): PartEncoder {
  const { config, replica } = components;
  const whole = atPlannedRate(components);
  return async (part) => {
    const { range, rate = MAX_SPARSE_RATE, isStreamed } = part;
    const isDense = rate >= MIN_DENSE_RATE;
    // Only the sign code can be scaled down to the norm limit of untrusted peers.
    if (config.maxUpdateNorm !== null || !(isDense ? Number.isFinite(rate) : isStreamed)) return whole(part);
    // An entry of a sparse update takes two words. One with more than half of the entries gets new memory instead.
    const lease = memory?.lease(range.high - range.low);
    const context = { ...narrowed(sliceContextOf(config.layout, range, replica.unit)), into: lease?.words };
    const coded = await pool.call(encodeJob, {
      residual: replica.residual.subarray(context.base, range.high),
      rate,
      context,
    });
    return { ...coded, delta: { ...inModel(coded.delta, context), lease } };
  };
}

/** Encodes updates that change nothing. */
export function withoutEntries({ config, replica }: PublisherComponents): PartEncoder {
  return async ({ range }) => {
    const context = sliceContextOf(config.layout, range, replica.unit);
    const coded = deadZoneCodec.encode(replica.residual, new Uint32Array(0), context);
    return { ...coded, code: deadZoneCodec.id, delta: inModel(coded.delta, context) };
  };
}
