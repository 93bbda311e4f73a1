import { mixedBits } from '../../support/random.ts';
import { uniformQuantizer } from './fixed-point.ts';
import type { Quantizer } from './quantizer.ts';

/** Steps on either side of zero that 16 bits tell apart. */
const MOST = 2 ** 15 - 1;

/**
 * Fixed point of 16 bits, whose unit is the power of two that the largest magnitude of a tensor needs. While the network trains each entry
 * goes to one of the two values beside it, with chances that keep its mean (Gupta et al., Deep Learning with Limited Numerical Precision,
 * ICML 2015).
 */
export const sixteenBitQuantizer: Quantizer = {
  name: '16-bit',
  codebook: uniformQuantizer.codebook,
  round(entries, byChance) {
    const unit = unitOf(entries);
    const bits = new Uint32Array(entries.buffer, entries.byteOffset, entries.length);
    for (let i = 0; i < entries.length; i++) {
      // Drawn from the entry itself: the same bits wherever it is the same.
      const above = byChance ? mixedBits(bits[i]!, i) / 2 ** 32 : 0.5;
      entries[i] = unit * Math.max(-MOST, Math.min(MOST, Math.floor(entries[i]! / unit + above)));
    }
  },
};

function unitOf(entries: Float32Array): number {
  let most = 0;
  for (let i = 0; i < entries.length; i++) most = Math.max(most, Math.abs(entries[i]!));
  return most === 0 ? 1 : 2 ** Math.ceil(Math.log2(most / MOST));
}
