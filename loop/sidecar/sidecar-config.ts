import { MAX_WATCHED } from '../../peer/accumulator/guards/poisoning-detector.ts';
import type { Streaming } from '../../peer/planner/time-to-result.ts';
import { streamingOf, updatesPerPass } from '../../peer/sync/stream-settings.ts';
import { MAX_COUNT } from '../../protocols/tuples.ts';
import { defaultExchange, type SwarmConfig } from '../../src/config/swarm-config.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import { configError } from '../../src/support/errors.ts';
import type { ModelLayout } from './model-layout.ts';

/**
 * The limit on the root mean square of an untrusted peer's update. All peers must agree on it, so it cannot depend on
 * their optimizers. It allows several steps of Adam at a learning rate of 0.001.
 */
const MAX_UNTRUSTED_RMS = 2 ** -10;
/** The update log may take this many bytes per parameter, which holds a few rounds of a large model. */
const LOG_BYTES_PER_PARAMETER = 0.375;
const MIN_LOG_BYTES = 16 * 2 ** 20;

/**
 * Returns the configuration of a sidecar. One sample is one optimizer step, and the loop decides when the run ends.
 * Peers must agree only on the run's name, the trainable tensors and `untrusted`, so a late joiner may expect more peers.
 */
export function sidecarConfigOf(
  { trainable, constants }: ModelLayout,
  peers: number,
  name: string | null,
  untrusted = false,
): SwarmConfig {
  if (untrusted && peers > MAX_WATCHED) {
    const problem = `supports at most ${MAX_WATCHED} peers, because each peer monitors all others`;
    throw configError('untrusted', problem, 'use fewer peers');
  }
  const exchange = { ...defaultExchange, partitions: updatesPerPass(trainable) };
  const largestPartition = Math.ceil(trainable.size / exchange.partitions);
  const maxNorm = (MAX_UNTRUSTED_RMS * Math.sqrt(largestPartition)) / fixedPointUnit(exchange.latticeBits);
  const model = trainable.tensors.map((tensor) => [tensor.name, tensor.shape]);
  return {
    seed: 1,
    peers,
    layout: trainable,
    totalParameters: trainable.size + constants.size,
    batchSize: 1,
    exchange,
    evaluation: { everySamples: MAX_COUNT, samples: 1 },
    target: { metric: 'loss', value: null, replicaBytes: null },
    targetMargin: 0,
    limits: { samples: MAX_COUNT, seconds: Number.POSITIVE_INFINITY },
    maxUpdateNorm: untrusted ? maxNorm : null,
    manifest: { murmuration: 'sidecar', name, model, exchange: { untrusted } },
  };
}

/** Returns the settings of a sidecar that depend on the size of its model. */
export function sidecarLimits(parameters: number): { logBytes: number; streaming: Streaming } {
  const streaming = streamingOf(parameters);
  return {
    logBytes: Math.max(MIN_LOG_BYTES, LOG_BYTES_PER_PARAMETER * parameters),
    // A sidecar skips whole rounds on a full link, and so measures it too late to choose by it.
    streaming: streaming === 'slow-link' ? 'never' : streaming,
  };
}
