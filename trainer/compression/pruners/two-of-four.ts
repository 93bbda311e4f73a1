import { inputChannels } from '../../../src/compression/named/geometry.ts';
import { evenPruner } from '../../../src/compression/pruners/magnitude.ts';
import { BLOCK, keepTwoOfFour } from '../../../src/kernels/masks.ts';
import { kernelsOf } from './filters.ts';
import type { Pruner } from './pruner.ts';

/** The factor on the two smallest weights of a block, which ranks them below all others. */
const DEMOTION = 2 ** -30;
/** At a density of a half, the threshold has to fall among the kept weights, or hysteresis would spare some others. */
const DENSITY_MARGIN = 0.998;

/** Prunes the two smallest of every four input channels first, so that a density of 0.5 or less is 2:4 sparse. */
export const twoOfFourPruner: Pruner = {
  name: '2:4',
  thresholds: (tensors, density) => evenPruner.thresholds(tensors, density < 1 ? DENSITY_MARGIN * density : 1),
  createScorer: (layout) => ({
    writeScores(parameters, into) {
      for (const { offset, size, shape } of kernelsOf(layout)) {
        const scores = into.subarray(offset, offset + size);
        for (let i = 0; i < size; i++) scores[i] = Math.abs(parameters[offset + i]!);
        const channels = inputChannels({ shape, outputAxis: 'last' });
        if (channels.size % BLOCK !== 0) continue;
        const mask = new Uint8Array(size);
        keepTwoOfFour(scores, channels.stride, mask);
        for (let i = 0; i < size; i++) if (mask[i] === 0) scores[i]! *= DEMOTION;
      }
    },
  }),
};
