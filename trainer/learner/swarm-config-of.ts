import { exchangeConfigOf } from '../../peer/strategies/exchange-settings.ts';
import { contributionFactor, type SwarmConfig } from '../../src/config/swarm-config.ts';
import { type Layout, trainableLayout } from '../../src/config/variable-layout.ts';
import { withoutSource } from '../../src/methods/method-code.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import { kindsOfReplica, maxAllowedLoss } from '../compression/model/budget.ts';
import type { Manifest } from '../manifest.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { optimizerOf } from '../optimizers/optimizers.ts';

/** Derives the swarm's configuration from a manifest of the built-in trainer. */
export function swarmConfigOf(manifest: Manifest): SwarmConfig {
  const { seed, peers, exchange, evaluation, target, limits } = manifest;
  const all = modelSpecOf(manifest.model.topology).layout;
  const layout = trainableLayout(all);
  return {
    seed,
    peers,
    layout,
    totalParameters: all.size,
    batchSize: manifest.training.batchSize,
    exchange: exchangeConfigOf(exchange),
    evaluation,
    target,
    targetMargin: maxAllowedLoss(manifest),
    compresses: manifest.compression.enabled && kindsOfReplica(manifest).some((kind) => kind !== null),
    limits,
    maxUpdateNorm: updateNormLimit(manifest, layout),
    ...(!manifest.training.guard && { isUnguarded: true }),
    ...(manifest.code && { code: manifest.code }),
    manifest: withoutSource(manifest),
  };
}

/**
 * Returns the maximum norm of an update in an untrusted swarm, in fixed-point units, or null if peers trust each other.
 * It depends only on the manifest, so all peers reject the same updates.
 *
 * Steps from different minibatches are nearly uncorrelated, so the norm of their sum grows with the square root of
 * their number. See peer/accumulator/README.md.
 */
export function updateNormLimit(manifest: Manifest, { size }: Pick<Layout, 'size'>): number | null {
  const { training, peers } = manifest;
  const exchange = exchangeConfigOf(manifest.exchange);
  if (!exchange.untrusted) return null;
  const longestStep = optimizerOf(training).longestStep?.(training, size) ?? Math.sqrt(size);
  const contribution = contributionFactor(exchange.contribution, peers, exchange.localSteps);
  const step = training.learningRate * contribution * longestStep;
  const steps = exchange.localSteps * exchange.partitions;
  return ((Math.sqrt(steps) / 2) * step) / fixedPointUnit(exchange.latticeBits);
}
