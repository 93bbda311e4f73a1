import type { Strategy } from '../exchange/strategy.ts';
import { partial } from '../strategies/partial.ts';

const DENSITY = 0.001;
/** In turn, at the start of a run: this share of it for all of them. */
const WARMUP = [0.25, 0.0625, 0.015625, 0.004];
const WARMUP_SHARE = 0.05;

/** Deep Gradient Compression: every step in step, the largest thousandth of what has gathered (docs/comparison.md). */
export const dgc: Strategy = {
  ...partial,
  isAdjustable: false,
  fixed: { control: 'fixed', localSteps: 1, partitions: 1, density: DENSITY, warmup: [], lookahead: 0, staleness: 1 },
  settings: (config) => {
    const settings = partial.settings(config);
    return (swarmSamples) => {
      const progress = Math.min(1, swarmSamples / config.limits.samples);
      const stage = Math.floor((WARMUP.length * progress) / WARMUP_SHARE);
      return { ...settings(swarmSamples), density: WARMUP[stage] ?? DENSITY };
    };
  },
};
