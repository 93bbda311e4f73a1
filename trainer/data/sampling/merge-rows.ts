/**
 * Merges lists of ascending row numbers, so that each row is read once. Returns all rows in ascending order, and for
 * each list the places of its rows among them.
 */
export function mergeRows(lists: readonly Uint32Array[]): { rows: Uint32Array; places: Uint32Array[] } {
  const all = joinRows(lists);
  const rows = all.sort().filter((row, at) => row !== all[at - 1]);
  const places = lists.map((list) => {
    let place = 0;
    return list.map((row) => {
      while (rows[place] !== row) place++;
      return place;
    });
  });
  return { rows, places };
}

/** Concatenates lists of row numbers into a new array. */
export function joinRows(lists: readonly Uint32Array[]): Uint32Array {
  const all = new Uint32Array(lists.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const list of lists) {
    all.set(list, at);
    at += list.length;
  }
  return all;
}
