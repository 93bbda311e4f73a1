import { MAX_COUNT } from '../../protocols/tuples.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import { sliceSizeOf } from '../../src/sum/tensor-layout.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { defaultExchange, isGossip, type SwarmConfig } from '../../src/swarm-config.ts';
import type { Streaming } from '../planner/time-to-result.ts';
import { MAX_WATCHED } from '../replica/guards/poisoning-detector.ts';
import type { ModelLayout } from './model-layout.ts';

/** A round is sent as one update per partition of at most this size, so that no update takes long to encode. */
export const PARTITION_PARAMETERS = 2 ** 20;
/**
 * The limit on the root mean square of an untrusted peer's update. All peers must agree on it, so it cannot depend on
 * their optimizers. It allows several steps of Adam at a learning rate of 0.001.
 */
const MAX_UNTRUSTED_RMS = 2 ** -10;
/** The update log may take this many bytes per parameter, which holds a few rounds of a large model. */
const LOG_BYTES_PER_PARAMETER = 0.375;
const MIN_LOG_BYTES = 16 * 2 ** 20;
/** Copying a larger model would hold up the loop, so it is streamed on any link. */
const MAX_WHOLE_PARAMETERS = 2 ** 23;
/** The partitions of a smaller model would be mostly headers. */
const MIN_STREAMED_PARAMETERS = 2 ** 17;

/**
 * Returns the configuration of a sidecar. One sample is one optimizer step, and the loop decides when the run ends.
 * Peers must agree only on the run's name, the trainable tensors, the topology and `untrusted`, so a late joiner may expect more peers.
 */
export function sidecarConfigOf(
  { trainable, constants }: ModelLayout,
  peers: number,
  name: string | null,
  untrusted = false,
): SwarmConfig {
  if (untrusted && peers > MAX_WATCHED) {
    const problem = `supports at most ${MAX_WATCHED} peers, because each peer monitors all others`;
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'untrusted', problem, hint: 'use fewer peers' });
  }
  const partitionSize = Math.min(PARTITION_PARAMETERS, sliceSizeOf(trainable));
  const exchange = { ...defaultExchange, partitions: Math.ceil(trainable.size / partitionSize) };
  const largestPartition = Math.ceil(trainable.size / exchange.partitions);
  const maxNorm = (MAX_UNTRUSTED_RMS * Math.sqrt(largestPartition)) / fixedPointUnit(exchange.latticeBits);
  const unused = { seed: null, peers: null, start: null, data: null, training: null };
  const manifest = {
    ...unused,
    murmuration: 'sidecar',
    name,
    model: trainable.tensors.map((tensor) => [tensor.name, tensor.shape]),
    exchange: { isGossip: isGossip({ peers, exchange }), ...(untrusted && { untrusted }) },
    evaluation: null,
    target: null,
    limits: null,
  };
  return {
    seed: 1,
    peers,
    layout: trainable,
    totalParameters: trainable.size + constants.size,
    batchSize: 1,
    exchange,
    evaluation: { everySamples: MAX_COUNT, samples: 1 },
    target: { metric: 'loss', value: 0, replicaBytes: null },
    targetMargin: 0,
    limits: { samples: MAX_COUNT, seconds: Number.POSITIVE_INFINITY },
    maxUpdateNorm: untrusted ? maxNorm : null,
    manifest,
  };
}

/** Returns the settings of a sidecar that depend on the size of its model. */
export function sidecarLimits(parameters: number): { logBytes: number; streaming: Streaming } {
  return {
    logBytes: Math.max(MIN_LOG_BYTES, LOG_BYTES_PER_PARAMETER * parameters),
    streaming: parameters > MAX_WHOLE_PARAMETERS ? 'always' : parameters < MIN_STREAMED_PARAMETERS ? 'never' : 'auto',
  };
}
