import { mixedBits } from '../../support/random.ts';
import { largest, uniformQuantizer } from './fixed-point.ts';
import type { Quantizer } from './quantizer.ts';

/** The largest int16. */
const MAX_INT16 = 2 ** 15 - 1;

/**
 * 16-bit fixed point, with a power-of-two scale chosen to fit each tensor's largest magnitude. Training uses stochastic
 * rounding (Gupta et al., Deep Learning with Limited Numerical Precision, ICML 2015).
 */
export const sixteenBitQuantizer: Quantizer = {
  name: '16-bit',
  codebook: uniformQuantizer.codebook,
  round(entries, stochastic) {
    const unit = unitOf(entries);
    const bits = new Uint32Array(entries.buffer, entries.byteOffset, entries.length);
    for (let i = 0; i < entries.length; i++) {
      // Derive the random number from the value and its index, so that rounding is reproducible.
      const above = stochastic ? mixedBits(bits[i]!, i) / 2 ** 32 : 0.5;
      entries[i] = unit * Math.max(-MAX_INT16, Math.min(MAX_INT16, Math.floor(entries[i]! / unit + above)));
    }
  },
};

function unitOf(entries: Float32Array): number {
  const most = largest(entries);
  return most === 0 ? 1 : 2 ** Math.ceil(Math.log2(most / MAX_INT16));
}
