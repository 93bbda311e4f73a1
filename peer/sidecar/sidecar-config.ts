import { MAX_COUNT } from '../../protocols/tuples.ts';
import { defaultExchange, isGossip, type SwarmConfig } from '../../src/swarm-config.ts';
import type { ModelLayout } from './model-layout.ts';
import { PARTITION_PARAMETERS } from './round-publisher.ts';

/** The update log may take this many bytes per parameter, which holds a few rounds of a large model. */
const LOG_BYTES_PER_PARAMETER = 0.375;
const MIN_LOG_BYTES = 16 * 2 ** 20;

/**
 * Returns the configuration of a sidecar. One sample is one optimizer step, and the loop decides when the run ends.
 * Peers must agree only on the run's name, the trainable tensors and the topology, so a late joiner may expect more peers.
 */
export function sidecarConfigOf(
  { trainable, constants }: ModelLayout,
  peers: number,
  name: string | null,
): SwarmConfig {
  const exchange = { ...defaultExchange, partitions: Math.ceil(trainable.size / PARTITION_PARAMETERS) };
  const unused = { seed: null, peers: null, start: null, data: null, training: null };
  const manifest = {
    ...unused,
    murmuration: 'sidecar',
    name,
    model: trainable.tensors.map((tensor) => [tensor.name, tensor.shape]),
    exchange: { isGossip: isGossip({ peers, exchange }) },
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
    maxUpdateNorm: null,
    manifest,
  };
}

export function sidecarLogBytes(parameters: number): number {
  return Math.max(MIN_LOG_BYTES, LOG_BYTES_PER_PARAMETER * parameters);
}
