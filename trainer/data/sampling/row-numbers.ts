// The methods of typed arrays that take a callback, such as `from` and `filter`, are many times slower than these loops.

/** Returns the numbers from 0 to `count - 1`. */
export function firstRows(count: number): Uint32Array {
  const rows = new Uint32Array(count);
  for (let row = 0; row < count; row++) rows[row] = row;
  return rows;
}

/** Returns the rows that pass a test, which sees them in order. */
export function rowsWhere(rows: Uint32Array, isKept: (row: number) => boolean): Uint32Array {
  const kept = new Uint32Array(rows.length);
  let count = 0;
  for (let at = 0; at < rows.length; at++) if (isKept(rows[at]!)) kept[count++] = rows[at]!;
  return count === rows.length ? kept : kept.slice(0, count);
}

/** Returns an integer for each row. */
export function integersOf(rows: Uint32Array, integerIn: (row: number) => number): Int32Array {
  const integers = new Int32Array(rows.length);
  for (let at = 0; at < rows.length; at++) integers[at] = integerIn(rows[at]!);
  return integers;
}
