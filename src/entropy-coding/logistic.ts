import { CERTAIN } from './range-coder.ts';

/** Logarithms, and with them log-odds, are integers in units of this part of a nat. */
export const NAT = 256;

/** Log-odds beyond which a probability of 16 bits says no more. */
const MOST = Math.ceil(NAT * 11.1);
const MANTISSA = 1024;

// The tables are made by additions, multiplications and divisions alone, which are rounded alike on every machine;
// `Math.exp` and `Math.log` need not be.
const logOfMantissa = Int16Array.from({ length: MANTISSA }, (_, i) => Math.round(NAT * ln(1 + i / MANTISSA)));
const logOfOctave = Int16Array.from({ length: 32 }, (_, octave) => Math.round(NAT * octave * ln(2)));
const probabilities = Uint16Array.from({ length: 2 * MOST + 1 }, (_, i) => {
  const probability = CERTAIN / (1 + exp((MOST - i) / NAT));
  return Math.max(1, Math.min(CERTAIN - 1, Math.round(probability)));
});

/** `NAT * ln(value)` for an integer from 1 to 2^31 - 1, to within one. */
export function logOf(value: number): number {
  const octave = 31 - Math.clz32(value);
  // The ten bits behind the leading one.
  const mantissa = octave > 10 ? value >>> (octave - 10) : value << (10 - octave);
  return logOfOctave[octave]! + logOfMantissa[mantissa - MANTISSA]!;
}

/** The probability, out of `CERTAIN`, of what has these log-odds: never none, never all. */
export function probabilityOf(logOdds: number): number {
  return probabilities[Math.max(0, Math.min(2 * MOST, logOdds + MOST))]!;
}

/** Natural logarithm of a number from 1 to 2, by the series of the inverse hyperbolic tangent. */
function ln(value: number): number {
  const ratio = (value - 1) / (value + 1);
  let sum = 0;
  for (let power = ratio, n = 1; n < 40; n += 2, power *= ratio * ratio) sum += power / n;
  return 2 * sum;
}

function exp(value: number): number {
  // Halved ten times for the series, and squared as often.
  const small = value / 1024;
  let sum = 1;
  for (let term = small, n = 2; n < 12; term *= small / n, n++) sum += term;
  for (let k = 0; k < 10; k++) sum *= sum;
  return sum;
}
