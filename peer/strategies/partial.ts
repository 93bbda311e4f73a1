import { adaptiveSignsCode } from '../../src/codecs/adaptive-signs.ts';
import { signMagnitudeCode } from '../../src/codecs/sign-magnitude.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import { isGossip } from '../../src/swarm-config.ts';
import type { Strategy } from '../exchange/strategy.ts';
import type { PublisherComponents } from '../replica/publisher.ts';
import { type PartCoder, PartitionPublisher } from './partition-publisher.ts';

/** Entries that the adaptive code is for: reading so many takes two milliseconds. */
const MOST_ADAPTIVE = 10_000;

/** Partial gradient exchange: after some local steps, every peer gets a small part of what they taught. */
export const partial: Strategy = {
  isShared: true,
  isAdjustable: true,
  fixed: {},
  settings: (config) => {
    const { localSteps, partitions } = config.exchange;
    return (swarmSamples) => ({ localSteps, partitions, density: densityAt(config, swarmSamples) });
  },
  createPublisher: (components) => new PartitionPublisher(components, topKEntries(components)),
};

/** The density after `swarmSamples`. Each warm-up stage lasts one pass over all partitions. */
export function densityAt({ exchange, batchSize, peers }: SwarmConfig, swarmSamples: number): number {
  const samplesPerPass = exchange.localSteps * exchange.partitions * batchSize * peers;
  return Math.max(exchange.density, exchange.warmup[Math.floor(swarmSamples / samplesPerPass)] ?? 0);
}

/** The largest entries, as a sign each and one magnitude a tensor. */
export function topKEntries({ config, replica, entries }: PublisherComponents): PartCoder {
  const { layout } = config;
  // Both give the same delta. The shorter one takes over ten times as long to read: little for the updates of a few
  // peers, much for those of hundreds.
  const usual = isGossip(config) ? signMagnitudeCode : adaptiveSignsCode;
  return async ({ range, density, mask }) => {
    const { residual, unit } = replica;
    const wanted = Math.max(1, Math.floor((range.high - range.low) * density));
    const positions = await entries.largest(range, wanted, mask);
    const code = positions.length > MOST_ADAPTIVE ? signMagnitudeCode : usual;
    return { code: code.id, ...code.encode(residual, positions, { layout, range, unit }) };
  };
}
