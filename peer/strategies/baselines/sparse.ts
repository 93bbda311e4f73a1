import { partial } from '../partial.ts';
import type { Strategy } from '../strategy.ts';

const DGC_DENSITY = 0.001;
/** The densities of the warm-up stages, which together take `DGC_WARMUP_SHARE` of the run. */
const DGC_WARMUP = [0.25, 0.0625, 0.015625, 0.004];
const DGC_WARMUP_SHARE = 0.05;

/** Deep Gradient Compression: after every step, peers synchronously exchange the top 0.1% of their residuals. */
export const dgc: Strategy = {
  ...partial,
  isAdjustable: false,
  fixed: {
    control: 'fixed',
    localSteps: 1,
    partitions: 1,
    density: DGC_DENSITY,
    warmup: [],
    lookahead: 0,
    staleness: 1,
  },
  settings: (config) => {
    const settings = partial.settings(config);
    return (swarmSamples) => {
      const progress = Math.min(1, swarmSamples / config.limits.samples);
      const stage = Math.floor((DGC_WARMUP.length * progress) / DGC_WARMUP_SHARE);
      return { ...settings(swarmSamples), density: DGC_WARMUP[stage] ?? DGC_DENSITY };
    };
  },
};

/** SparseLoCo: peers take many local steps from the same weights, then synchronously exchange top-k updates. */
export const sparseLoCo: Strategy = {
  ...partial,
  isAdjustable: false,
  fixed: {
    control: 'fixed',
    localSteps: 30,
    partitions: 1,
    density: 64 / 4096,
    warmup: [],
    // Updates arrive before the next round, so with this lookahead each round starts at the shared weights.
    lookahead: 'recent',
    contribution: 'mean',
    staleness: 1,
  },
};
