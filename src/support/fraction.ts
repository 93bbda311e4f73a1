/** Returns the fractional part of a number that is not negative. It is many times as fast as `% 1`. */
export function fractionOf(value: number): number {
  return value - Math.floor(value);
}
