import type { SwarmConfig } from '../../src/config/swarm-config.ts';

/** An evaluation is assumed to cost about half this many steps. */
const FIRST_INTERVAL_STEPS = 16;
/** The interval is at least this fraction of the samples so far, so that a long run has few evaluations. */
const MIN_GROWTH = 0.08;

/**
 * Returns the swarm's samples between two evaluations. By default, that does not depend on the run's limit, and so neither
 * does the time to target. A square root balances the cost of evaluating against that of noticing the target late.
 */
export function evaluationInterval({ evaluation, peers, batchSize }: SwarmConfig, swarmSamples: number): number {
  if (!evaluation.grows) return evaluation.everySamples;
  const first = FIRST_INTERVAL_STEPS * peers * batchSize;
  return Math.max(first, Math.sqrt(first * swarmSamples), MIN_GROWTH * swarmSamples);
}
