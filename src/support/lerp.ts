/** Linear interpolation. */
export function lerp(from: number, to: number, fraction: number): number {
  return from + fraction * (to - from);
}
