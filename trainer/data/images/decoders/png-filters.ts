/**
 * Undoes the filters of a PNG image that is not interlaced (section 9 of the specification). Returns null if a row has
 * an unknown filter.
 *
 * @param filtered each row's filter type, followed by its `line` bytes
 * @param stride the bytes per pixel
 */
export function unfiltered(filtered: Uint8Array, height: number, line: number, stride: number): Uint8Array | null {
  const pixels = new Uint8Array(height * line);
  let above = new Uint8Array(line);
  for (let row = 0; row < height; row++) {
    const start = row * (line + 1);
    const undo = FILTERS[filtered[start]!];
    if (undo === undefined) return null;
    const bytes = pixels.subarray(row * line, (row + 1) * line);
    bytes.set(filtered.subarray(start + 1, start + 1 + line));
    for (let channel = 0; channel < stride; channel++) undo(bytes, above, channel, stride);
    above = bytes;
  }
  return pixels;
}

/** Restores one channel of a row in place. */
type Filter = (bytes: Uint8Array, above: Uint8Array, channel: number, stride: number) => void;

const FILTERS: readonly Filter[] = [() => {}, undoSub, undoUp, undoAverage, undoPaeth];

function undoSub(bytes: Uint8Array, _above: Uint8Array, channel: number, stride: number): void {
  for (let at = channel, left = 0; at < bytes.length; at += stride) {
    left = (bytes[at]! + left) & 0xff;
    bytes[at] = left;
  }
}

function undoUp(bytes: Uint8Array, above: Uint8Array, channel: number, stride: number): void {
  for (let at = channel; at < bytes.length; at += stride) bytes[at]! += above[at]!;
}

function undoAverage(bytes: Uint8Array, above: Uint8Array, channel: number, stride: number): void {
  for (let at = channel, left = 0; at < bytes.length; at += stride) {
    left = (bytes[at]! + ((left + above[at]!) >> 1)) & 0xff;
    bytes[at] = left;
  }
}

/** In a photo, the nearest neighbor is unpredictable, so masks select it instead of branches. */
function undoPaeth(bytes: Uint8Array, above: Uint8Array, channel: number, stride: number): void {
  for (let at = channel, left = 0, corner = 0; at < bytes.length; at += stride) {
    const up = above[at]!;
    const leftDistance = magnitude(up - corner);
    const upDistance = magnitude(left - corner);
    const cornerDistance = magnitude(left + up - 2 * corner);
    const isCornerNearer = (cornerDistance - upDistance) >> 31;
    const isLeftFurther = ((upDistance - leftDistance) | (cornerDistance - leftDistance)) >> 31;
    const other = up ^ ((up ^ corner) & isCornerNearer);
    left = (bytes[at]! + (left ^ ((left ^ other) & isLeftFurther))) & 0xff;
    bytes[at] = left;
    corner = up;
  }
}

function magnitude(integer: number): number {
  const sign = integer >> 31;
  return (integer ^ sign) - sign;
}
