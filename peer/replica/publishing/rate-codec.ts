import { denseInt32Codec } from '../../../src/codecs/dense.ts';
import { encodeAtRate, MAX_SPARSE_RATE } from '../../../src/codecs/rate-encoder.ts';
import type { PartEncoder } from './partition-publisher.ts';
import type { PublisherComponents } from './publisher.ts';

/** The codec of the default exchange: top-k signs at low rates, and every entry at high ones. */
export function atPlannedRate({ config, replica, entries }: PublisherComponents): PartEncoder {
  return async ({ range, rate = MAX_SPARSE_RATE, mask }) => {
    const { residual, unit } = replica;
    const context = { layout: config.layout, range, unit };
    // Only top-k skips pruned weights, and only its updates can be scaled down to a norm limit.
    const usable = mask === null && config.maxUpdateNorm === null ? rate : Math.min(rate, MAX_SPARSE_RATE);
    if (usable === Number.POSITIVE_INFINITY) {
      return { code: denseInt32Codec.id, ...denseInt32Codec.encode(residual, null, context) };
    }
    return encodeAtRate(residual, usable, context, (slice, wanted) => entries.topK(slice, wanted, mask));
  };
}
