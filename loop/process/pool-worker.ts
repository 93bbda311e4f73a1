/** A thread of the sidecar's pool. It imports no schemas, which would take 6 MB in each thread. */

import { parentPort } from 'node:worker_threads';
import { decodeJob } from '../../peer/accumulator/decoded-updates.ts';
import { digestJob } from '../../peer/accumulator/region.ts';
import { hashJob } from '../../peer/accumulator/vectors/accumulator-snapshots.ts';
import { collectJob } from '../../peer/accumulator/vectors/collect-entries.ts';
import { handOutJob, narrowJob, prunedStepsJob } from '../../peer/accumulator/vectors/hand-out.ts';
import { surveyJob } from '../../peer/accumulator/vectors/residual-survey.ts';
import { addJob } from '../../peer/accumulator/vectors/update-adder.ts';
import { encodeJob } from '../../peer/accumulator/vectors/update-encoder.ts';
import { accumulateJob } from '../../peer/sync/rule/accumulate-job.ts';
import { codebookJob, refitJob, sampleJob, thresholdsJob } from '../../src/compression/named/refresh-jobs.ts';
import { useSmallPages } from '../../src/kernels/workspace.ts';
import { serveJobs } from '../../src/system/thread-pool.ts';
import { widenJob } from './half-runs.ts';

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
  sampleJob,
  thresholdsJob,
  refitJob,
  codebookJob,
  prunedStepsJob,
  widenJob,
  narrowJob,
]);
