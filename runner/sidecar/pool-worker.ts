/** A thread of the sidecar's pool. It imports no schemas, which would take 6 MB in each thread. */

import { serveJobs } from '../../peer/machine/thread-pool.ts';
import { decodeJob } from '../../peer/replica/decode-job.ts';
import { hashJob } from '../../peer/replica/hash-job.ts';
import { encodeJob } from '../../peer/replica/publishing/stream-codec.ts';
import { digestJob } from '../../peer/replica/region.ts';
import { addJob } from '../../peer/replica/update-adder.ts';
import { surveyJob } from '../../peer/sync/closing/residual-survey.ts';
import { collectJob } from '../../peer/sync/collect-entries.ts';
import { handOutJob } from '../../peer/sync/hand-out.ts';
import { accumulateJob } from '../../peer/sync/rule/accumulate-job.ts';
import { useSmallPages } from '../../src/compute/simd/workspace.ts';
import '../../src/support/polyfill.ts';
import { parentPort } from 'node:worker_threads';

useSmallPages();
serveJobs(parentPort!, [
  accumulateJob,
  handOutJob,
  collectJob,
  encodeJob,
  decodeJob,
  addJob,
  surveyJob,
  hashJob,
  digestJob,
]);
