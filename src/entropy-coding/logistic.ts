import { PROBABILITY_SCALE } from './range-coder.ts';

/** Logarithms and log-odds are fixed-point integers, and `NAT` represents one nat. */
export const NAT_BITS = 8;
export const NAT = 2 ** NAT_BITS;

/** Log-odds are clamped to this magnitude, at which a 16-bit probability saturates. */
const MAX_LOG_ODDS = Math.ceil(NAT * 11.1);
const MANTISSA = 1024;

// The tables use only basic arithmetic, which rounds identically on every machine. `Math.exp` and `Math.log` may not.
const logOfMantissa = Int16Array.from({ length: MANTISSA }, (_, i) => Math.round(NAT * ln(1 + i / MANTISSA)));
const logOfOctave = Int16Array.from({ length: 32 }, (_, octave) => Math.round(NAT * octave * ln(2)));
const probabilities = Uint16Array.from({ length: 2 * MAX_LOG_ODDS + 1 }, (_, i) => {
  const probability = PROBABILITY_SCALE / (1 + exp((MAX_LOG_ODDS - i) / NAT));
  return Math.max(1, Math.min(PROBABILITY_SCALE - 1, Math.round(probability)));
});

/** Returns `NAT * ln(value)`, accurate to within 1, for an integer from 1 to 2^31 - 1. */
export function logOf(value: number): number {
  const zeros = Math.clz32(value);
  // The mantissa is the ten bits after the leading one.
  return logOfOctave[31 - zeros]! + logOfMantissa[((value << zeros) >>> 21) & (MANTISSA - 1)]!;
}

/** The sigmoid function: converts log-odds to a probability from 1 to `PROBABILITY_SCALE - 1`. */
export function probabilityOf(logOdds: number): number {
  return probabilities[Math.max(0, Math.min(2 * MAX_LOG_ODDS, logOdds + MAX_LOG_ODDS))]!;
}

/** Returns the natural logarithm of a number from 1 to 2, using the series for atanh. */
function ln(value: number): number {
  const ratio = (value - 1) / (value + 1);
  let sum = 0;
  for (let power = ratio, n = 1; n < 40; n += 2, power *= ratio * ratio) sum += power / n;
  return 2 * sum;
}

function exp(value: number): number {
  // Evaluate the series at value / 2^10, where it converges quickly, then square the result ten times.
  const small = value / 1024;
  let sum = 1;
  for (let term = small, n = 2; n < 12; term *= small / n, n++) sum += term;
  for (let k = 0; k < 10; k++) sum *= sum;
  return sum;
}
