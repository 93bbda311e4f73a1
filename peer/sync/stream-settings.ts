import { MAX_RATE, MAX_SPARSE_RATE } from '../../src/codecs/rate-encoder.ts';
import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import { sliceSizeOf, type TensorLayout } from '../../src/sum/tensor-layout.ts';
import { PARTITION_PARAMETERS } from '../accumulator/accumulator-host.ts';
import type { RoundPlannerInit } from '../planner/round-planner.ts';
import type { Streaming } from '../planner/time-to-result.ts';

/** Above this size, a model is always streamed, because copying it at once would block the loop. */
const MAX_WHOLE_PARAMETERS = 2 ** 23;
/**
 * Below this size, a model is streamed only on a slow link. Such a small model learns best from a dense update after
 * every step.
 */
const MIN_PREFERRED_PARAMETERS = 2 ** 15;
/** Below this size, a model is never streamed, because its updates would be mostly headers. */
const MIN_STREAMED_PARAMETERS = 2 ** 11;

/** Returns the minimum number of updates needed to cover the model, given the size limit of one update. */
export function updatesPerPass(layout: TensorLayout): number {
  return Math.ceil(layout.size / Math.min(PARTITION_PARAMETERS, sliceSizeOf(layout)));
}

export function streamingOf(parameters: number): Streaming {
  if (parameters > MAX_WHOLE_PARAMETERS) return 'always';
  if (parameters >= MIN_PREFERRED_PARAMETERS) return 'auto';
  return parameters < MIN_STREAMED_PARAMETERS ? 'never' : 'slow-link';
}

/** Returns the planner settings that are the same for the built-in trainer and for a user's own loop. */
export function streamPlanningOf(
  { exchange, maxUpdateNorm }: SwarmConfig,
  streaming: Streaming,
): Pick<RoundPlannerInit, 'partitions' | 'maxRate' | 'streaming'> {
  const { partitions } = exchange;
  // With untrusted peers, the norm limit and the poisoning detector need sparse updates of the whole model.
  return maxUpdateNorm === null
    ? { partitions, maxRate: MAX_RATE, streaming }
    : { partitions, maxRate: MAX_SPARSE_RATE, streaming: 'never' };
}
