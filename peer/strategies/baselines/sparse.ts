import { parameterValues } from '../../../src/methods/parameters.ts';
import { reducingBy } from '../collective.ts';
import { partial } from '../partial.ts';
import type { PinnedStrategy } from '../strategy.ts';

/** The densities of the warm-up stages, which together take `warmupFraction` of the run. */
const DGC_WARMUP = [0.25, 0.0625, 0.015625, 0.004];
const DGC_PARAMETERS = { warmupFraction: { default: 0.05, min: 0, max: 1 } };

const gathered: PinnedStrategy = { ...partial, isCollective: true, createCoordinator: reducingBy('gather') };

/** Deep Gradient Compression: after every step, peers synchronously exchange the top 0.1% of their residuals. */
export const dgc: PinnedStrategy = {
  ...gathered,
  settable: ['density', 'contribution'],
  defaults: { density: 0.001 },
  fixed: { localSteps: 1, partitions: 1, warmup: [], lookahead: 0, staleness: 1 },
  parameters: DGC_PARAMETERS,
  settings: ({ exchange, limits }) => {
    const { localSteps, partitions } = exchange;
    const { warmupFraction } = parameterValues(exchange, DGC_PARAMETERS);
    return (swarmSamples) => {
      const progress = Math.min(1, swarmSamples / limits.samples);
      const stage = Math.floor((DGC_WARMUP.length * progress) / warmupFraction);
      return { localSteps, partitions, density: Math.max(exchange.density, DGC_WARMUP[stage] ?? 0) };
    };
  },
};

/** SparseLoCo: peers take many local steps from the same weights, then synchronously exchange top-k updates. */
export const sparseLoCo: PinnedStrategy = {
  ...gathered,
  settable: ['localSteps', 'density'],
  defaults: { localSteps: 30, density: 64 / 4096 },
  fixed: {
    partitions: 1,
    warmup: [],
    // Updates arrive before the next round, so with this lookahead each round starts at the shared weights.
    lookahead: 'recent',
    contribution: 'mean',
    staleness: 1,
  },
};
