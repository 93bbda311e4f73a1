/** @module-tag slow */
import { expect, test } from 'vitest';
import { attemptSplits } from '../campaign/splits/split-trial.ts';

/** In these seeds of `npm run simulate -- --splits`, the sampling noise of a random split looks like a strong skew. */
test.each([1050, 1055])('seed %i tells a random split from split classes, and counts all steps', async (seed) => {
  expect(await attemptSplits(seed, null)).toEqual([]);
});
