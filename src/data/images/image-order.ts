/** A picture that has not been opened. */
export interface PictureFile {
  readonly folder: string;
  readonly name: string;
  /** The number of its class. */
  readonly label: number;
  /** The encoded image, if it is embedded in a table. Then `folder` is that table's path and `name` is the row. */
  readonly content?: Uint8Array;
}

/**
 * Pictures in one order whatever folders they lie in, so that the first ones are of all classes. Names that are numbers, each
 * once, keep the order of the set that they were written from; else the classes take turns, each as often as it has pictures.
 */
export function inOrder(classes: readonly (readonly PictureFile[])[]): PictureFile[] {
  const keys = new Map<PictureFile, number>();
  const numbers = new Set<number>();
  for (const files of classes) {
    for (const file of files) {
      const number = Number(/^(\d{1,15})\.\w+$/.exec(file.name)?.[1]);
      if (Number.isNaN(number) || numbers.has(number)) return inTurns(classes);
      numbers.add(number);
      keys.set(file, number);
    }
  }
  return [...keys.keys()].sort((a, b) => keys.get(a)! - keys.get(b)!);
}

function inTurns(classes: readonly (readonly PictureFile[])[]): PictureFile[] {
  const placed = classes.flatMap((files) => files.map((file, at) => ({ file, place: (at + 0.5) / files.length })));
  // Sorting keeps the order of classes where places are equal.
  return placed.sort((a, b) => a.place - b.place).map(({ file }) => file);
}
