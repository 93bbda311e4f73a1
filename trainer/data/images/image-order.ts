/** The maximum number of files in a data set. For comparison, ImageNet has 1.3 million. */
export const MAX_FILES = 4_000_000;

/** A listed image that has not been decoded yet. */
export interface ImageFile {
  readonly folder: string;
  readonly name: string;
  /** The class index. */
  readonly label: number;
  /** The encoded image, if it is embedded in a table. Then `folder` is that table's path and `name` is the row. */
  readonly content?: Uint8Array;
}

/**
 * Merges the images of all classes into one order, on which the choice of held-out images depends. If the file names are unique
 * numbers, they give the order, which restores that of the original data set. Otherwise the classes are interleaved in
 * proportion to their sizes.
 */
export function inOrder(classes: readonly (readonly ImageFile[])[]): ImageFile[] {
  const keys = new Map<ImageFile, number>();
  const numbers = new Set<number>();
  for (const files of classes) {
    for (const file of files) {
      const number = Number(/^(\d{1,15})\.\w+$/.exec(file.name)?.[1]);
      if (Number.isNaN(number) || numbers.has(number)) return interleaved(classes);
      numbers.add(number);
      keys.set(file, number);
    }
  }
  return [...keys.keys()].sort((a, b) => keys.get(a)! - keys.get(b)!);
}

function interleaved(classes: readonly (readonly ImageFile[])[]): ImageFile[] {
  const placed = classes.flatMap((files) => files.map((file, at) => ({ file, place: (at + 0.5) / files.length })));
  // The sort is stable, so ties keep the class order.
  return placed.sort((a, b) => a.place - b.place).map(({ file }) => file);
}
