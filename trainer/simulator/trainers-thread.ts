import { parentPort } from 'node:worker_threads';
import { answerCall, type LearnerCall, transferablesOf } from '../../peer/learner/learner-calls.ts';
import { LearnerRunner } from '../../peer/learner/learner-runner.ts';
import type { BackendName } from '../../src/config/backends.ts';
import { saveCodeCache } from '../../src/system/code-cache.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { serve, withTransfer } from '../../src/system/thread-calls.ts';
import { useKernelThreads } from '../compute/kernel-set.ts';
import type { Manifest } from '../manifest.ts';
import { measureStepMs } from './measure-step.ts';
import { TrainerSites } from './trainer-sites.ts';

export interface TrainersLoad {
  readonly manifest: Manifest;
  /** The number of threads that native kernels may use. */
  readonly kernelThreads: number;
  /** Null selects the backend as a real peer does. */
  readonly backend: BackendName | null;
}

export interface MeasuredStep {
  readonly ms: number;
  readonly backend: BackendName;
}

/** A call to one of this thread's trainers, identified by its number. */
export interface TrainerCall extends LearnerCall {
  readonly trainer: number;
  readonly shard: number;
  /** The learners that are no longer used and can be freed. */
  readonly forgotten: readonly number[];
}

/** The simulation times the learners' calls itself. */
const STOPPED_CLOCK = { nowMs: () => 0 };

/** This thread's learners, by number. */
const learners = new Map<number, LearnerRunner>();
const sites = new TrainerSites();

serve(parentPort!, {
  load: ({ manifest, kernelThreads, backend }: TrainersLoad) => {
    // The thread may have served another run.
    learners.clear();
    useKernelThreads(kernelThreads);
    return sites.load(manifest, backend);
  },
  measure: async (): Promise<MeasuredStep> => ({
    ms: await measureStepMs(sites.setupOf(0), systemClock),
    backend: sites.backend,
  }),
  learner: async ({ trainer, shard, forgotten, ...call }: TrainerCall) => {
    for (const former of forgotten) learners.delete(former);
    if (call.method === 'start') learners.set(trainer, new LearnerRunner(sites.setupOf(shard), STOPPED_CLOCK, shard));
    const result = await answerCall(learners.get(trainer)!, call);
    return withTransfer(result, ...transferablesOf(call.method, result));
  },
  saveCodeCache,
});
