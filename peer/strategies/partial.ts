import { adaptiveSignsCodec } from '../../src/codecs/adaptive-signs.ts';
import { signMagnitudeCodec } from '../../src/codecs/sign-magnitude.ts';
import { isGossip, type SwarmConfig } from '../../src/config/swarm-config.ts';
import type { CodedDelta } from '../accumulator/update-frames.ts';
import { allEntries } from './all-entries.ts';
import { type PinnedStrategy, PLAN_FIELDS, type PlannedPart } from './strategy.ts';

/** The maximum number of entries for the adaptive codec. Decoding this many takes 2 ms. */
const MAX_ADAPTIVE_ENTRIES = 10_000;

/** Partial gradient exchange: after a few local steps, a peer publishes the top-k entries of one partition. */
export const partial: PinnedStrategy = {
  isShared: true,
  allowsUntrusted: true,
  settable: PLAN_FIELDS,
  fixed: {},
  settings: (config) => {
    const { localSteps, partitions } = config.exchange;
    return (swarmSamples) => ({ localSteps, partitions, density: densityAt(config, swarmSamples) });
  },
  encode: (part) => mergeOf(part) ?? topKEntries(part),
};

/** The density after `swarmSamples`. Each warm-up stage lasts one pass over all partitions. */
export function densityAt({ exchange, batchSize, peers }: SwarmConfig, swarmSamples: number): number {
  const samplesPerPass = exchange.localSteps * exchange.partitions * batchSize * peers;
  return Math.max(exchange.density, exchange.warmup[Math.floor(swarmSamples / samplesPerPass)] ?? 0);
}

/** Encodes a whole partition if it holds the merge of a network split, which top-k would take many passes to deliver. */
export function mergeOf(part: PlannedPart): CodedDelta | null {
  return part.accumulator.holdsMerge && part.mask === null ? allEntries(part) : null;
}

/** Selects the top-k entries of a partition and encodes them as one sign per entry and one magnitude per tensor. */
export function topKEntries({ config, accumulator, selector, range, density, mask }: PlannedPart): CodedDelta {
  const positions = selector.topK(range, Math.max(1, Math.floor((range.high - range.low) * density)), mask);
  // Both codecs produce the same delta. The adaptive one is more compact but over ten times slower to decode, which
  // matters with hundreds of peers.
  const codec = isGossip(config) || positions.length > MAX_ADAPTIVE_ENTRIES ? signMagnitudeCodec : adaptiveSignsCodec;
  return accumulator.encode(codec, positions, { layout: config.layout, range });
}
