import { denseInt32Codec } from '../../../src/codecs/dense.ts';
import { encodeAtRate, MAX_SPARSE_RATE } from '../../../src/codecs/rate-encoder.ts';
import { inModel, sliceContextOf } from '../../../src/codecs/slices.ts';
import type { PartEncoder } from './partition-publisher.ts';
import type { PublisherComponents } from './publisher.ts';

/** The codec of the default exchange: top-k signs at low rates, and every entry at high ones. */
export function atPlannedRate({ config, replica, selector }: PublisherComponents): PartEncoder {
  return async ({ range, rate = MAX_SPARSE_RATE, mask }) => {
    const context = sliceContextOf(config.layout, range, replica.unit);
    const residual = replica.residual.subarray(context.base);
    // Only top-k skips pruned weights, and only its updates can be scaled down to a norm limit.
    const usable = mask === null && config.maxUpdateNorm === null ? rate : Math.min(rate, MAX_SPARSE_RATE);
    const coded =
      usable === Number.POSITIVE_INFINITY
        ? { code: denseInt32Codec.id, ...denseInt32Codec.encode(residual, null, context) }
        : encodeAtRate(residual, usable, context, (part, wanted) => selector.topK(part, wanted, mask, context.base));
    return { ...coded, delta: inModel(coded.delta, context) };
  };
}
