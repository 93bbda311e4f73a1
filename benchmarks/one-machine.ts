interface Outcome {
  readonly loss: number;
  readonly seconds: number;
}

/**
 * Returns how long one machine takes to reach a loss, as a multiple of the steps of its `short` run and in seconds. The
 * `long` run has twice those steps, and the loss is linear in their logarithm. It gets the faster pace of the two.
 */
export function oneMachineTo(loss: number, short: Outcome, long: Outcome): { length: number; seconds: number } {
  const length = 2 ** ((short.loss - loss) / (short.loss - long.loss));
  return { length, seconds: length * Math.min(short.seconds, long.seconds / 2) };
}
