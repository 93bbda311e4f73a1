/** A thread of the sidecar's pool. It imports no schemas, which would take 6 MB in each thread. */

import { parentPort } from 'node:worker_threads';
import { hashJob } from '../../peer/accumulator/accumulator-snapshots.ts';
import { decodeJob } from '../../peer/accumulator/decoded-updates.ts';
import { digestJob } from '../../peer/accumulator/region.ts';
import { addJob } from '../../peer/accumulator/update-adder.ts';
import { surveyJob } from '../../peer/sync/closing/residual-survey.ts';
import { collectJob } from '../../peer/sync/collect-entries.ts';
import { handOutJob } from '../../peer/sync/hand-out.ts';
import { accumulateJob } from '../../peer/sync/rule/accumulate-job.ts';
import { encodeJob } from '../../peer/sync/update-encoder.ts';
import { codebookJob, refitJob, sampleJob, thresholdsJob } from '../../src/compression/named/refresh-jobs.ts';
import { useSmallPages } from '../../src/kernels/workspace.ts';
import { serveJobs } from '../../src/system/thread-pool.ts';
import { prunedStepsJob } from '../sidecar/syncing/pruned-steps.ts';
import { narrowJob, widenJob } from './half-runs.ts';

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
