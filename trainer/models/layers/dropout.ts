import type { Tensor } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { mixedBits } from '../../../src/support/random.ts';
import type { Layer } from './layer.ts';

/** A backend registers this kernel to draw the masks itself. */
export const DROPOUT_MASK = 'DropoutMask';

/** Entry `i` of a mask is 0 if `mixedBits(seed, i)` is below `threshold`, and `scale` otherwise. */
export type MaskSettings = Readonly<Record<'size' | 'seed' | 'threshold' | 'scale', number>>;

/**
 * Inverted dropout (Srivastava et al., JMLR 2014). The mask is derived from the seed and the step, so runs are
 * reproducible, and all backends draw the same masks.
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
    const settings = {
      size: x!.size,
      seed,
      threshold: Math.min(2 ** 32 - 1, Math.ceil(rate * 2 ** 32)),
      scale: 1 / (1 - rate),
    };
    const mask = core.getKernel(DROPOUT_MASK, core.getBackend())
      ? core.reshape(core.engine().runKernel<Tensor>(DROPOUT_MASK, {}, settings), x!.shape)
      : core.tensor(drawMask(settings), x!.shape);
    return core.mul(x!, mask);
  },
};

function drawMask({ size, seed, threshold, scale }: MaskSettings): Float32Array {
  const mask = new Float32Array(size);
  for (let i = 0; i < size; i++) mask[i] = mixedBits(seed, i) < threshold ? 0 : scale;
  return mask;
}
