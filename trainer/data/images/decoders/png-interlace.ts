/** The first column and row of each pass of Adam7, and its distance between columns and between rows. */
const PASSES = [
  [0, 0, 8, 8],
  [4, 0, 8, 8],
  [0, 4, 4, 8],
  [2, 0, 4, 4],
  [0, 2, 2, 4],
  [1, 0, 2, 2],
  [0, 1, 1, 2],
] as const;

/**
 * Turns the passes of an interlaced image with fewer than eight bits per pixel, which `fast-png` misreads, into plain
 * rows without filters. Throws an `Error` if they are damaged.
 */
export function deinterlaced(
  passes: Uint8Array,
  width: number,
  height: number,
  depth: number,
  unfiltered: (filtered: Uint8Array, line: number, rows: number) => ArrayLike<number>,
): Uint8Array {
  const lineOf = (pixels: number) => Math.ceil((pixels * depth) / 8);
  const shiftOf = (pixel: number) => 8 - depth - ((pixel * depth) % 8);
  const stride = 1 + lineOf(width);
  const plain = new Uint8Array(height * stride);
  let start = 0;
  for (const [left, top, across, down] of PASSES) {
    const [columns, rows] = [Math.ceil((width - left) / across), Math.ceil((height - top) / down)];
    if (columns <= 0 || rows <= 0) continue;
    const line = lineOf(columns);
    const end = start + rows * (1 + line);
    if (end > passes.length) throw new Error('is damaged or truncated');
    const pass = unfiltered(passes.subarray(start, end), line, rows);
    start = end;
    for (let row = 0; row < rows; row++) {
      for (let column = 0, x = left; column < columns; column++, x += across) {
        const value = (pass[row * line + ((column * depth) >> 3)]! >> shiftOf(column)) & ((1 << depth) - 1);
        plain[(top + row * down) * stride + 1 + ((x * depth) >> 3)]! |= value << shiftOf(x);
      }
    }
  }
  return plain;
}
