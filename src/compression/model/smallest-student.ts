/** Students are looked for down to this share of the bytes to beat. */
const LEAST_SHARE = 1 / 8;
/** Always as many, so that all peers are done at about the same time. */
const TRIALS = 3;

/**
 * The smallest of a few students that is good enough, by bisection of the logarithm of its size; null where none is.
 *
 * @param bytes what a file takes without a student
 * @param trial teaches one of a size, and gives null where it loses too much
 */
export async function smallestStudent<T>(
  bytes: number,
  trial: (bytes: number) => Promise<T | null>,
): Promise<T | null> {
  let [low, high] = [LEAST_SHARE * bytes, bytes];
  let smallest: T | null = null;
  for (let count = 0; count < TRIALS; count++) {
    const middle = Math.round(Math.sqrt(low * high));
    const student = await trial(middle);
    if (student === null) low = middle;
    else [high, smallest] = [middle, student];
  }
  return smallest;
}
