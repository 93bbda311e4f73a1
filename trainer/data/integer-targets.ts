/** Fewer values are as likely to be the codes of classes. */
const MIN_VALUES = 8;
const MIN_STEP = 5;
const MIN_LARGEST = 100;

export const QUANTITIES_NOTE =
  'the values are large and evenly spaced, so they are predicted as numbers; set task=classification if they are classes';

/** Whether distinct integers lie on a coarse grid, as the prices 199, 249 and 399 do. Classes are numbered densely or irregularly. */
export function lookLikeQuantities(integers: readonly number[]): boolean {
  if (integers.length < MIN_VALUES || Math.max(...integers) < MIN_LARGEST) return false;
  return integers.reduce((step, each) => greatestDivisor(step, Math.abs(each - integers[0]!)), 0) >= MIN_STEP;
}

function greatestDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestDivisor(b, a % b);
}
