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
import type { Clock } from '../../../src/system/clock.ts';
import { saveCodeCache } from '../../../src/system/code-cache.ts';
import { nodeDisk } from '../../../src/system/disk.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import type { Compute } from '../../../trainer/compute/compute.ts';
import { useKernelThreads } from '../../../trainer/compute/kernel-set.ts';
import { createCompute } from '../../../trainer/compute/tensorflow-compute.ts';
import { modelAtFault, requireMatchingShapes } from '../../../trainer/data/check-sample-shape.ts';
import type { Dataset } from '../../../trainer/data/dataset.ts';
import { loadDataset } from '../../../trainer/data/load.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { Minibatches } from '../../../trainer/data/sampling/minibatches.ts';
import { taskForData } from '../../../trainer/data/task-for-data.ts';
import { openStart, startParameters, startValues } from '../../../trainer/learner/start-values.ts';
import { tensorflowFolder } from '../../../trainer/machine/tensorflow-home.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { shareEvaluations } from './shared-evaluation.ts';

/** The first steps are not measured, because they include compilation. */
const WARM_UP_STEPS = 10;
const MEASURED_STEPS = 30;
/** For a slow model, measuring stops after this time, once at least `FEWEST_STEPS` steps were timed. */
const LONG_MS = 2000;
const FEWEST_STEPS = 3;

export interface TrainersLoad {
  readonly manifest: Manifest;
  /** The number of threads that native kernels may use. */
  readonly kernelThreads: number;
}

/** A call to one of this thread's trainers, identified by its number. */
export interface TrainerCall extends LearnerCall {
  readonly trainer: number;
  readonly shard: number;
  /** The learners that are no longer used and can be freed. */
  readonly forgotten: readonly number[];
}

/** The default backend. Single-threaded WebAssembly gives bit-identical results on every machine. */
const REPRODUCIBLE_BACKEND = 'wasm';

/** The simulation times the learners' calls itself. */
const STOPPED_CLOCK = { nowMs: () => 0 };

/** This thread's learners, by number. */
const learners = new Map<number, LearnerRunner>();
let manifest: Manifest;
/** The components of each peer with private data, or the only ones. */
const sites: TrainerResources[] = [];

/** Loads the components that all trainers in this thread share. They hold no per-peer state. */
async function load({ manifest: given, kernelThreads }: TrainersLoad): Promise<void> {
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
    sites.push({ start, dataset, samples, compute: sharesTask ? first.compute : await computeFor(dataset) });
  }
}

async function computeFor(dataset: Dataset): Promise<Compute> {
  return shareEvaluations(
    await createCompute({
      topology: manifest.model.topology,
      task: taskForData(manifest, dataset),
      backend: manifest.backend ?? REPRODUCIBLE_BACKEND,
      tensorflowFolder: tensorflowFolder(),
    }),
  );
}

function siteOf(shard: number): TrainerResources {
  return sites[shard % sites.length]!;
}

serve(parentPort!, {
  load,
  measure: () => measureStepMs({ ...siteOf(0), clock: systemClock }, manifest.training.batchSize),
  learner: async ({ trainer, shard, forgotten, ...call }: TrainerCall) => {
    for (const former of forgotten) learners.delete(former);
    if (call.method === 'start')
      learners.set(trainer, new LearnerRunner(trainerSetupOf(siteOf(shard), manifest), STOPPED_CLOCK, shard));
    const result = await answerCall(learners.get(trainer)!, call);
    return withTransfer(result, ...transferablesOf(call.method, result));
  },
  saveCodeCache,
});

/** The median time of a gradient step on this machine. */
async function measureStepMs(
  { compute, dataset, clock }: { compute: Compute; dataset: Dataset; clock: Clock },
  batch: number,
): Promise<number> {
  const everything = Uint32Array.from({ length: dataset.train.count }, (_, index) => index);
  const minibatches = new Minibatches(dataset, everything, batch, seededRandom('measure'));
  const parameters = new Float32Array(compute.layout.size);
  const gradient = new Float32Array(compute.layout.size);
  const times: number[] = [];
  const beganMs = clock.nowMs();
  for (let step = 0; times.length < MEASURED_STEPS; step++) {
    const startMs = clock.nowMs();
    const isLong = startMs - beganMs > LONG_MS;
    if (isLong && times.length >= FEWEST_STEPS) break;
    await compute.gradient(parameters, minibatches.next(), gradient);
    if (isLong || step >= WARM_UP_STEPS) times.push(clock.nowMs() - startMs);
  }
  return times.sort((a, b) => a - b)[times.length >> 1]!;
}
