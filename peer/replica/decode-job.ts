import type { SliceContext } from '../../src/codecs/slices.ts';
import type { EncodedDelta } from '../../src/codecs/update-codec.ts';
import { decodeInSlice } from '../../src/codecs/update-codecs.ts';
import type { Job } from '../../src/compute/job-pool.ts';
import type { Delta } from '../../src/sum/delta.ts';

export const decodeJob: Job<{ code: number; encoded: EncodedDelta; context: SliceContext }, Delta> = {
  name: 'decode',
  run: ({ code, encoded, context }) => decodeInSlice(code, encoded, context),
};
