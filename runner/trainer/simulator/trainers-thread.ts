import { answerCall, type LearnerCall, transferablesOf } from '../../../peer/learner/learner-calls.ts';
import { LearnerRunner } from '../../../peer/learner/learner-runner.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { serve, withTransfer } from '../../../src/system/thread-calls.ts';
import { pathsOfShard, runDataOf } from '../../../trainer/learner/run-data.ts';
import { type TrainerResources, trainerSetupOf } from '../../../trainer/learner/trainer.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import '../../../src/system/polyfill.ts';
import { parentPort } from 'node:worker_threads';
import { dataCacheFolder } from '../../../src/system/cache-folder.ts';
import { saveCodeCache } from '../../../src/system/code-cache.ts';
import { nodeDisk } from '../../../src/system/disk.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import type { BackendName, Compute } from '../../../trainer/compute/compute.ts';
import { useKernelThreads } from '../../../trainer/compute/kernel-set.ts';
import { createCompute } from '../../../trainer/compute/tensorflow-compute.ts';
import { modelAtFault, requireMatchingShapes } from '../../../trainer/data/check-sample-shape.ts';
import type { Dataset } from '../../../trainer/data/dataset.ts';
import { loadDataset } from '../../../trainer/data/load.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { taskForData } from '../../../trainer/data/task-for-data.ts';
import { openStart, startParameters, startValues } from '../../../trainer/learner/start-values.ts';
import { probeBackend, tensorflowFolder } from '../../../trainer/machine/tensorflow-home.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { measureStepMs } from './measure-step.ts';
import { shareEvaluations } from './shared-evaluation.ts';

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
let manifest: Manifest;
/** The components of each peer with private data, or the only ones. */
const sites: TrainerResources[] = [];

/** Loads the components that all trainers in this thread share. They hold no per-peer state. */
async function load({ manifest: given, kernelThreads, backend }: TrainersLoad): Promise<void> {
  // The thread may have served another run.
  for (const compute of new Set(sites.splice(0).map((site) => site.compute))) compute.dispose();
  learners.clear();
  manifest = given;
  useKernelThreads(kernelThreads);
  const { seed, model, evaluation } = manifest;
  const saved = await openStart(manifest);
  const data = runDataOf(manifest, saved);
  const { layout } = modelSpecOf(model.topology);
  const start = startValues(manifest, layout, saved && startParameters(saved, manifest));
  for (let site = 0; site < (data.paths === undefined ? 1 : manifest.peers); site++) {
    const paths = data.paths && pathsOfShard(data.paths, manifest.peers, site);
    const loaded = await loadDataset({ ...data, paths }, seed, { disk: nodeDisk, cacheFolder: dataCacheFolder() });
    // All simulated peers read the same files, so there is no need to compare digests.
    const dataset = { ...loaded, digest: null };
    requireMatchingShapes(model.topology, dataset, modelAtFault);
    const [first] = sites;
    // Balanced class weights depend on the site.
    const sharesTask = first !== undefined && manifest.task?.classWeights !== 'balanced';
    const samples =
      first !== undefined && data.testPath !== undefined
        ? first.samples
        : evaluationSamples(dataset, evaluation.samples, seededRandom(seed).fork('evaluation'));
    sites.push({ start, dataset, samples, compute: sharesTask ? first.compute : await computeFor(dataset, backend) });
  }
}

async function computeFor(dataset: Dataset, backend: BackendName | null): Promise<Compute> {
  return shareEvaluations(
    await createCompute({
      topology: manifest.model.topology,
      task: taskForData(manifest, dataset),
      backend,
      probe: probeBackend,
      tensorflowFolder: tensorflowFolder(),
    }),
  );
}

function siteOf(shard: number): TrainerResources {
  return sites[shard % sites.length]!;
}

serve(parentPort!, {
  load,
  measure: async (): Promise<MeasuredStep> => ({
    ms: await measureStepMs(trainerSetupOf(siteOf(0), manifest), systemClock),
    backend: siteOf(0).compute.backend,
  }),
  learner: async ({ trainer, shard, forgotten, ...call }: TrainerCall) => {
    for (const former of forgotten) learners.delete(former);
    if (call.method === 'start')
      learners.set(trainer, new LearnerRunner(trainerSetupOf(siteOf(shard), manifest), STOPPED_CLOCK, shard));
    const result = await answerCall(learners.get(trainer)!, call);
    return withTransfer(result, ...transferablesOf(call.method, result));
  },
  saveCodeCache,
});
