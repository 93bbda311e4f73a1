import type { LearnerCall } from '../../../peer/learner/learner-link.ts';
import { answerCall } from '../../../peer/learner/learner-link.ts';
import { LearnerRunner } from '../../../peer/learner/learner-runner.ts';
import type { Dataset } from '../../../trainer/data/dataset.ts';
import { pathsOfShard, runDataOf } from '../../../trainer/learner/run-data.ts';
import { trainerSetupOf } from '../../../trainer/learner/trainer.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import '../../../src/support/polyfill.ts';
import { workerData } from 'node:worker_threads';
import type { CheckpointHead } from '../../../peer/checkpoint/checkpoint.ts';
import type { EvaluationScope } from '../../../peer/learner/learner.ts';
import type { RoundInput } from '../../../peer/learner/learner-host.ts';
import type { RoundRunner } from '../../../peer/learner/whole/round-runner.ts';
import { dataCacheFolder } from '../../../peer/machine/cache-folder.ts';
import { saveCodeCache } from '../../../peer/machine/code-cache.ts';
import { withTransfer } from '../../../peer/machine/thread-calls.ts';
import type { Adoption } from '../../../peer/replica/replica-host.ts';
import { sharedReader } from '../../../protocols/updates/shared-reader.ts';
import { nodeDisk } from '../../../src/support/disk.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { systemClock } from '../../../src/support/system-clock.ts';
import type { Compute } from '../../../trainer/compute/compute.ts';
import { useKernelThreads } from '../../../trainer/compute/kernel-set.ts';
import { createCompute } from '../../../trainer/compute/tensorflow-compute.ts';
import { modelAtFault, requireMatchingShapes } from '../../../trainer/data/check-sample-shape.ts';
import { loadDataset } from '../../../trainer/data/load.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { taskForData } from '../../../trainer/data/task-for-data.ts';
import { openStart, startParameters, startValues } from '../../../trainer/learner/start-values.ts';
import { swarmConfigOf } from '../../../trainer/learner/swarm-config-of.ts';
import { createTrainerRunner, type TrainerComponents, type TrainerInit } from '../../../trainer/learner/trainer.ts';
import { tensorflowFolder } from '../../../trainer/machine/tensorflow-home.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { type Answers, answerCalls } from './answer-calls.ts';
import type { CallChannel } from './call-channel.ts';
import { measureStepMs } from './measure-step.ts';
import { FrameUnpacker, type PackedFrames } from './packed-frames.ts';
import { shareEvaluations } from './shared-evaluation.ts';

export interface TrainersLoad {
  readonly manifest: Manifest;
  /** The number of threads that native kernels may use. */
  readonly kernelThreads: number;
}

/** A call to one of this thread's trainers, identified by its number. */
export interface TrainerCall<T> {
  readonly trainer: number;
  /** The virtual time. */
  readonly atMs: number;
  readonly argument: T;
}

export interface TrainerStart extends Omit<TrainerInit, 'manifest'> {
  /** The trainers that are no longer used and can be freed. */
  readonly forgotten: readonly number[];
}

export interface RoundCall {
  readonly input: Omit<RoundInput, 'arrived'>;
  readonly arrived: PackedFrames;
  readonly endMs: number;
}

export interface EvaluationCall {
  readonly scope: EvaluationScope;
  readonly swarmSamples: number;
}

/** The default backend. Single-threaded WebAssembly gives bit-identical results on every machine. */
const REPRODUCIBLE_BACKEND = 'wasm';

/** This thread's trainers by number, each with the unpacker for its frames. */
const hosted = new Map<number, readonly [RoundRunner, FrameUnpacker]>();
/** The same for the default exchange. */
const learners = new Map<number, LearnerRunner>();
let manifest: Manifest;
/** The components of each peer with private data, or the only ones. */
const sites: TrainerComponents[] = [];
let nowMs = 0;

/** Loads the components that all trainers in this thread share. They hold no per-peer state. */
async function load({ manifest: given, kernelThreads }: TrainersLoad): Promise<void> {
  // The thread may have served another run.
  for (const compute of new Set(sites.splice(0).map((site) => site.compute))) compute.dispose();
  hosted.clear();
  learners.clear();
  nowMs = 0;
  manifest = given;
  useKernelThreads(kernelThreads);
  const { seed, model, evaluation } = manifest;
  const saved = await openStart(manifest);
  const data = runDataOf(manifest, saved);
  const { layout } = modelSpecOf(model.topology);
  const common = {
    start: startValues(manifest, layout, saved && startParameters(saved, manifest)),
    clock: { nowMs: () => nowMs },
    reader: sharedReader(swarmConfigOf(manifest)),
  };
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
    sites.push({ ...common, dataset, samples, compute: sharesTask ? first.compute : await computeFor(dataset) });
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

function siteOf(shard: number): TrainerComponents {
  return sites[shard % sites.length]!;
}

/** Wraps a handler so that it receives the addressed trainer, with the clock set to the time of the call. */
function of<T>(answer: (trainer: RoundRunner, argument: T, unpacker: FrameUnpacker) => unknown) {
  return (call: TrainerCall<T>) => {
    const [trainer, unpacker] = hosted.get(call.trainer)!;
    nowMs = call.atMs;
    return answer(trainer, call.argument, unpacker);
  };
}

const answers: Answers = {
  load,
  measure: () => measureStepMs({ ...siteOf(0), clock: systemClock }, manifest.training.batchSize),
  createLearner: ({ trainer, argument }: TrainerCall<Pick<TrainerStart, 'shard' | 'forgotten'>>) => {
    for (const former of argument.forgotten) learners.delete(former);
    const site = siteOf(argument.shard);
    learners.set(trainer, new LearnerRunner(trainerSetupOf(site, manifest), site.clock, argument.shard));
  },
  learner: ({ trainer, argument }: TrainerCall<LearnerCall>) => answerCall(learners.get(trainer)!, argument),
  saveCodeCache,
  start: ({ trainer: number, atMs, argument }: TrainerCall<TrainerStart>) => {
    for (const former of argument.forgotten) hosted.delete(former);
    nowMs = atMs;
    const trainer = createTrainerRunner(siteOf(argument.shard), { manifest, ...argument });
    hosted.set(number, [trainer, new FrameUnpacker()]);
    return trainer.info();
  },
  round: of(async (trainer, { input, arrived, endMs }: RoundCall, unpacker) => {
    const end = trainer.begin({ ...input, arrived: unpacker.unpack(arrived) });
    nowMs = endMs;
    const output = await end();
    return output.frame === null ? output : withTransfer(output, output.frame.bytes);
  }),
  absorb: of((trainer, arrived: PackedFrames, unpacker) => trainer.absorb(unpacker.unpack(arrived))),
  evaluate: of((trainer, { scope, swarmSamples }: EvaluationCall) => trainer.evaluate(scope, swarmSamples)),
  sumState: of((trainer) => {
    const sumState = trainer.sumState();
    return withTransfer(sumState, sumState.values);
  }),
  saveModel: of((trainer) => trainer.saveModel()),
  rollBack: of((trainer) => trainer.rollBack()),
  snapshot: of((trainer) => trainer.snapshot()),
  adopt: of((trainer, adoption: Adoption) => trainer.adopt(adoption)),
  checkpoint: of((trainer, head: CheckpointHead) => trainer.checkpoint(head)),
};

export function serveTrainers(): Promise<never> {
  return answerCalls(workerData as CallChannel, answers);
}
