import { constants, getPriority, setPriority } from 'node:os';
import { parentPort } from 'node:worker_threads';
import type { LearnerInfo } from '../../../peer/accumulator/accumulator-client.ts';
import { answerCall, type LearnerCall, transferablesOf } from '../../../peer/learner/learner-calls.ts';
import { LearnerRunner, type LearnerTraits } from '../../../peer/learner/learner-runner.ts';
import type { BackendName } from '../../../src/config/backends.ts';
import { onProgress } from '../../../src/support/progress.ts';
import { seededRandom } from '../../../src/support/random.ts';
import type { Warning } from '../../../src/support/warnings.ts';
import { saveCodeCache } from '../../../src/system/code-cache.ts';
import { nodeDisk } from '../../../src/system/disk.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import { sendNotice, serve, withTransfer } from '../../../src/system/thread-calls.ts';
import { useKernelThreads } from '../../compute/kernel-set.ts';
import { requireDeviceMemory } from '../../compute/memory-needs.ts';
import { createCompute, splitWarning } from '../../compute/tensorflow/tensorflow-compute.ts';
import { modelAtFault, requireMatchingShapes } from '../../data/check-sample-shape.ts';
import { loadDataset } from '../../data/load.ts';
import { evaluationSamples } from '../../data/sampling/evaluation-samples.ts';
import { taskForData } from '../../data/task-for-data.ts';
import { unusedGpuWarnings } from '../../machine/gpu-support.ts';
import { probeBackend } from '../../machine/tensorflow-home.ts';
import type { Manifest } from '../../manifest.ts';
import { modelSpecOf } from '../../models/model-spec.ts';
import { requireTypicalSite } from '../batch-norm.ts';
import { runDataOf } from '../run-data.ts';
import { openStart, startParameters, startValues } from '../start-values.ts';
import { storedDataDigest } from '../stored-data.ts';
import { type TrainerResources, trainerSetupOf } from '../trainer.ts';

/** Settings shared by all learners of a worker thread. */
export interface LearnerThreadInit {
  readonly manifest: Manifest;
  /** Whether the process has several peers. */
  readonly isShared: boolean;
  /** Number of threads that each compute kernel may use. */
  readonly kernelThreads: number;
  readonly cacheFolder: string;
  readonly tensorflowFolder: string;
  /** The state folder of the first peer, if it has one. */
  readonly stateFolder?: string | undefined;
  /** Whether the run was planned with this peer's data, which was then compared with that of the other sites. */
  readonly isDataPlanned?: boolean | undefined;
}

/** A call to one of the thread's learners, which is addressed by its index. */
export interface AddressedCall extends LearnerCall {
  readonly learner: number;
  readonly shard: number;
}

/**
 * Added to the nice value of a thread with several learners, so that status messages and relayed updates go first. With
 * 64 peers on two cores at equal priority, the network thread lagged by a second and updates by 14 rounds.
 */
const NICENESS = 10;

// The worker thread builds one trainer per peer and serves the network thread's calls in order of arrival.
// That order is fair, because a peer rarely has more than one call in flight.
let init: LearnerThreadInit;
const learners = new Map<number, LearnerRunner>();
const backendFallbacks: string[] = [];
let components: Promise<TrainerResources> | null = null;

/** Lowers this thread's priority. Linux only, because other systems apply a priority to the whole process. */
function lowerPriority(): void {
  if (process.platform !== 'linux') return;
  try {
    setPriority(Math.min(constants.priority.PRIORITY_LOW, getPriority() + NICENESS));
  } catch {
    // Some sandboxes forbid changing the priority. Keep the default then.
  }
}

/** Loads the data set and the compute backend, which all learners of the thread share. */
async function loadComponents(): Promise<TrainerResources> {
  const { manifest, cacheFolder, tensorflowFolder, stateFolder } = init;
  using _ = onProgress((progress) => sendNotice(parentPort!, progress));
  const saved = await openStart(manifest);
  const digest =
    stateFolder && ['table', 'arrays'].includes(manifest.data.kind) ? await storedDataDigest(stateFolder) : undefined;
  const dataset = await loadDataset(runDataOf(manifest, saved, digest), manifest.seed, { disk: nodeDisk, cacheFolder });
  const { model, backend } = manifest;
  requireMatchingShapes(model.topology, dataset, modelAtFault);
  if (!init.isDataPlanned) requireTypicalSite(manifest, dataset);
  const compute = await createCompute({
    topology: model.topology,
    task: taskForData(manifest, dataset),
    backend,
    tensorflowFolder,
    probe: probeBackend,
    onSplit: (samples) => sendNotice(parentPort!, splitWarning(samples)),
    onFallback: (message) => backendFallbacks.push(message),
  });
  if (backend === null && backendFallbacks.length === 0) backendFallbacks.push(...unusedGpuWarnings(compute.backend));
  requireDeviceMemory(compute.backend, modelSpecOf(model.topology));
  const random = seededRandom(manifest.seed).fork('evaluation');
  const samples = evaluationSamples(dataset, manifest.evaluation.samples, random);
  const start = startValues(manifest, compute.layout, saved && startParameters(saved, manifest));
  return { compute, dataset, samples, start };
}

/** Adds the warnings about backends that no peer of this thread has reported yet. */
function withFallbacks(info: LearnerInfo): LearnerInfo {
  const fallbacks = backendFallbacks.splice(0).map((message): Warning => ({ code: 'BACKEND_FALLBACK', message }));
  return { ...info, warnings: [...fallbacks, ...(info.warnings ?? [])] };
}

serve(parentPort!, {
  begin: async (given: LearnerThreadInit): Promise<void> => {
    init = given;
    if (init.isShared) lowerPriority();
    useKernelThreads(init.kernelThreads);
  },
  prepare: async (): Promise<BackendName> => {
    components ??= loadComponents();
    return (await components).compute.backend;
  },
  learner: async ({ learner, shard, ...call }: AddressedCall) => {
    if (call.method !== 'start') {
      const result = await answerCall(learners.get(learner)!, call);
      if (call.method === 'save') saveCodeCache();
      return withTransfer(result, ...transferablesOf(call.method, result));
    }
    components ??= loadComponents();
    const runner = new LearnerRunner(trainerSetupOf(await components, init.manifest), systemClock, shard);
    learners.set(learner, runner);
    const traits = (await answerCall(runner, call)) as LearnerTraits;
    return { ...traits, info: withFallbacks(traits.info) };
  },
});
