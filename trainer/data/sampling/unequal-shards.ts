import type { Random } from '../../../src/support/random.ts';

/** How a data set is split into shards that differ. */
export interface UnequalSplit {
  /** The concentration of the Dirichlet distribution by which each class is divided. The lower, the more skewed. */
  readonly dirichlet?: number | undefined;
  /** The relative sizes of the shards, assigned to the peers round-robin. */
  readonly sizes?: readonly number[] | undefined;
}

/**
 * Returns how many samples of each group each peer gets. With `dirichlet`, each group has its own shares, as in Li et al.,
 * "Federated learning on non-IID data silos", ICDE 2022. Every peer gets a sample, so there must be enough of them.
 */
export function countsByPeer(
  groups: readonly number[],
  peers: number,
  { dirichlet, sizes = [1] }: UnequalSplit,
  random: Random,
): number[][] {
  const weights = Array.from({ length: peers }, (_, peer) => sizes[peer % sizes.length]!);
  const counts = groups.map((samples) =>
    apportion(samples, dirichlet === undefined ? weights : drawShares(weights, dirichlet, random)),
  );
  const totals = weights.map((_, peer) => counts.reduce((sum, group) => sum + group[peer]!, 0));
  for (let empty = totals.indexOf(0); empty >= 0; empty = totals.indexOf(0)) {
    const largest = totals.indexOf(Math.max(...totals));
    const group = counts.reduce((most, each) => (each[largest]! > most[largest]! ? each : most));
    for (const changed of [group, totals]) {
      changed[largest]!--;
      changed[empty]!++;
    }
  }
  return counts;
}

/** Divides a count in proportion to the weights. */
function apportion(count: number, weights: readonly number[]): number[] {
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  let cumulative = 0;
  return weights.map((weight) => {
    const from = Math.round((count * cumulative) / total);
    cumulative += weight;
    return Math.round((count * cumulative) / total) - from;
  });
}

/** Draws unnormalized shares from a Dirichlet distribution whose mean is in proportion to the weights. */
function drawShares(weights: readonly number[], concentration: number, random: Random): number[] {
  const mean = weights.reduce((sum, weight) => sum + weight, 0) / weights.length;
  const logarithms = weights.map((weight) => logOfGamma((concentration * weight) / mean, random));
  const largest = Math.max(...logarithms);
  return logarithms.map((logarithm) => Math.exp(logarithm - largest));
}

/** Returns the logarithm of a gamma variate (Marsaglia and Tsang, 2000), which itself underflows for a small shape. */
function logOfGamma(shape: number, random: Random): number {
  const logOfUniform = () => Math.log(1 - random.uniform());
  if (shape < 1) return logOfGamma(shape + 1, random) + logOfUniform() / shape;
  const d = shape - 1 / 3;
  for (;;) {
    const x = random.normal();
    const root = 1 + x / Math.sqrt(9 * d);
    const v = root * root * root;
    if (v > 0 && logOfUniform() < (x * x) / 2 + d * (1 - v + Math.log(v))) return Math.log(d * v);
  }
}
