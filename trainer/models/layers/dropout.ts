import * as z from 'zod';
import { mixedBits } from '../../../src/support/random.ts';
import type { Layer } from './layer.ts';

/**
 * Inverted dropout (Srivastava et al., JMLR 2014). The mask is derived from the seed and the step, so runs are
 * reproducible.
 */
export const dropout: Layer = {
  prefix: 'dropout',
  specify(config, inputShape) {
    const { rate } = z.object({ rate: z.number().min(0).lt(1) }).parse(config);
    return { config: { rate }, outputShape: inputShape, variables: [] };
  },
  call([x], { core, config, mode, seed }) {
    const rate = config['rate'] as number;
    if (mode !== 'train' || rate === 0) return x!;
    const threshold = rate * 2 ** 32;
    const scale = 1 / (1 - rate);
    const mask = new Float32Array(x!.size);
    for (let i = 0; i < mask.length; i++) mask[i] = mixedBits(seed, i) < threshold ? 0 : scale;
    return core.mul(x!, core.tensor(mask, x!.shape));
  },
};
