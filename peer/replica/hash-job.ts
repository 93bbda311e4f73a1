import type { Job } from '../../src/compute/job-pool.ts';
import { type Fingerprint, LinearHash } from '../../src/sum/fingerprint.ts';

export const hashJob: Job<{ values: Int32Array; offset: number; hashSeed: number }, Fingerprint> = {
  name: 'hash',
  run: ({ values, offset, hashSeed }) => new LinearHash(hashSeed).ofDelta({ positions: null, offset, values }),
};
