/** The smallest student size to consider, as a fraction of the size without distillation. */
const MIN_FRACTION = 1 / 8;
/** The number of trials is fixed so that all peers finish at about the same time. */
const TRIALS = 3;

/**
 * Searches for the smallest acceptable student by bisecting its size on a log scale. Returns null if every trial fails.
 *
 * @param bytes the file size without distillation
 * @param trial trains a student of the given size, and returns null if its score is too low
 */
export async function smallestStudent<T>(
  bytes: number,
  trial: (bytes: number) => Promise<T | null>,
): Promise<T | null> {
  let low = MIN_FRACTION * bytes;
  let high = bytes;
  let smallest: T | null = null;
  for (let count = 0; count < TRIALS; count++) {
    const middle = Math.round(Math.sqrt(low * high));
    const student = await trial(middle);
    if (student === null) {
      low = middle;
    } else {
      high = middle;
      smallest = student;
    }
  }
  return smallest;
}
