/**
 * Merges lists of ascending row numbers, so that each row is read once. Returns all rows in ascending order, and for
 * each list the places of its rows among them.
 */
export function mergeRows(lists: readonly Uint32Array[]): { rows: Uint32Array; places: Uint32Array[] } {
  const all = joinRows(lists).sort();
  let count = 0;
  for (let at = 0; at < all.length; at++) if (at === 0 || all[at] !== all[count - 1]) all[count++] = all[at]!;
  const rows = all.slice(0, count);
  const places = lists.map((list) => {
    const found = new Uint32Array(list.length);
    for (let at = 0, place = 0; at < list.length; at++) {
      while (rows[place] !== list[at]) place++;
      found[at] = place;
    }
    return found;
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
