import type { LearnerCall } from '../../../peer/learner/learner-link.ts';
import { answerCall, transferablesOf } from '../../../peer/learner/learner-link.ts';
import type { LearnerTraits } from '../../../peer/learner/learner-runner.ts';
import { LearnerRunner } from '../../../peer/learner/learner-runner.ts';
import type { LearnerInfo } from '../../../peer/replica/replica-host.ts';
import { requireDeviceMemory } from '../../machine/memory-needs.ts';
import { unusedGpuWarnings } from '../../machine/nvidia-gpus.ts';
import { modelSpecOf } from '../../models/model-spec.ts';
import { runDataOf } from '../run-data.ts';
import { storeModel } from '../store-model.ts';
import { trainerSetupOf } from '../trainer.ts';
import '../../../src/support/polyfill.ts';
import { constants, getPriority, setPriority } from 'node:os';
import { parentPort } from 'node:worker_threads';
import type { CheckpointHead } from '../../../peer/checkpoint/checkpoint.ts';
import type { EvaluationScope } from '../../../peer/learner/learner.ts';
import type { RoundInput, SavedModel } from '../../../peer/learner/learner-host.ts';
import type { RoundRunner } from '../../../peer/learner/whole/round-runner.ts';
import { saveCodeCache } from '../../../peer/machine/code-cache.ts';
import { sendNotice, serve, withTransfer } from '../../../peer/machine/thread-calls.ts';
import type { Adoption, ArrivedFrame, ReplicaInfo } from '../../../peer/replica/replica-host.ts';
import { sharedReader } from '../../../protocols/updates/shared-reader.ts';
import type { OriginKey } from '../../../src/sum/origin.ts';
import { nodeDisk } from '../../../src/support/disk.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { systemClock } from '../../../src/support/system-clock.ts';
import type { BackendName } from '../../compute/compute.ts';
import { useKernelThreads } from '../../compute/kernel-set.ts';
import { createCompute, splitWarning } from '../../compute/tensorflow-compute.ts';
import { modelAtFault, requireMatchingShapes } from '../../data/check-sample-shape.ts';
import { loadDataset } from '../../data/load.ts';
import { evaluationSamples } from '../../data/sampling/evaluation-samples.ts';
import { taskForData } from '../../data/task-for-data.ts';
import { probeBackend } from '../../machine/tensorflow-home.ts';
import type { Manifest } from '../../manifest.ts';
import { openStart, startParameters, startValues } from '../start-values.ts';
import { swarmConfigOf } from '../swarm-config-of.ts';
import { createTrainerRunner, type TrainerComponents } from '../trainer.ts';

/** Settings shared by all replicas of a worker thread. */
export interface ReplicaThreadInit {
  readonly manifest: Manifest;
  /** Whether the process has several replicas, which can then share decoded updates. */
  readonly isShared: boolean;
  /** Number of threads that each compute kernel may use. */
  readonly kernelThreads: number;
  readonly cacheFolder: string;
  readonly tensorflowFolder: string;
  /** Directory for the model files, named `<shard>.mur`. If null, no model is saved. */
  readonly modelFolder: string | null;
}

/** The arguments that start one replica. */
export interface ReplicaStart {
  readonly shard: number;
  readonly origin: OriginKey;
  readonly checkpoint: Uint8Array | null;
}

/** A call addressed to one of the thread's replicas by its index. */
export interface ReplicaCall<T> {
  readonly replica: number;
  readonly argument: T;
}

/**
 * Added to the nice value of a thread with several replicas, so that status messages and relayed updates go first. With
 * 64 peers on two cores at equal priority, the network thread lagged by a second and updates by 14 rounds.
 */
const NICENESS = 10;

// The worker thread builds one trainer per peer and serves the network thread's calls in order of arrival.
// That order is fair, because a peer rarely has more than one call in flight.
let init: ReplicaThreadInit;
const trainers = new Map<number, RoundRunner>();
const learners = new Map<number, LearnerRunner>();
const shards = new Map<number, number>();
const backendFallbacks: string[] = [];
let components: Promise<TrainerComponents> | null = null;

/** Lowers this thread's priority. Linux only, because other systems apply a priority to the whole process. */
function lowerPriority(): void {
  if (process.platform !== 'linux') return;
  try {
    setPriority(Math.min(constants.priority.PRIORITY_LOW, getPriority() + NICENESS));
  } catch {
    // Some sandboxes forbid changing the priority. Keep the default then.
  }
}

/** Loads the data set and the compute backend, which all replicas of the thread share. */
async function loadComponents(): Promise<TrainerComponents> {
  const { manifest, isShared, cacheFolder, tensorflowFolder } = init;
  const saved = await openStart(manifest);
  const dataset = await loadDataset(runDataOf(manifest, saved), manifest.seed, { disk: nodeDisk, cacheFolder });
  const { model, backend } = manifest;
  requireMatchingShapes(model.topology, dataset, modelAtFault);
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
  return {
    compute,
    dataset,
    samples,
    clock: systemClock,
    start,
    ...(isShared && { reader: sharedReader(swarmConfigOf(manifest)) }),
  };
}

/** Adds the warnings about backends that no peer of this thread has reported yet. */
function withFallbacks<Info extends LearnerInfo>(info: Info): Info {
  const fallbacks = backendFallbacks.splice(0).map((message) => ({ code: 'BACKEND_FALLBACK', message }));
  return { ...info, warnings: [...fallbacks, ...(info.warnings ?? [])] };
}

/** Creates a call handler that looks up the addressed replica, which must have been started. */
function forReplica<T>(answer: (trainer: RoundRunner, argument: T) => unknown) {
  return async ({ replica, argument }: ReplicaCall<T>) => answer(trainers.get(replica)!, argument);
}

serve(parentPort!, {
  begin: async (given: ReplicaThreadInit): Promise<void> => {
    init = given;
    if (init.isShared) lowerPriority();
    useKernelThreads(init.kernelThreads);
  },
  prepare: async (): Promise<BackendName> => {
    components ??= loadComponents();
    return (await components).compute.backend;
  },
  start: async ({ replica, argument }: ReplicaCall<ReplicaStart>): Promise<ReplicaInfo> => {
    components ??= loadComponents();
    const trainer = createTrainerRunner(await components, { manifest: init.manifest, ...argument });
    trainers.set(replica, trainer);
    shards.set(replica, argument.shard);
    return withFallbacks(trainer.info());
  },
  learner: async ({ replica, argument: { shard, ...call } }: ReplicaCall<LearnerCall & { readonly shard: number }>) => {
    if (call.method !== 'start') {
      const result = await answerCall(learners.get(replica)!, call);
      if (call.method === 'save') saveCodeCache();
      return withTransfer(result, ...transferablesOf(call.method, result));
    }
    components ??= loadComponents();
    const runner = new LearnerRunner(trainerSetupOf(await components, init.manifest), systemClock, shard);
    learners.set(replica, runner);
    const traits = (await answerCall(runner, call)) as LearnerTraits;
    return { ...traits, info: withFallbacks(traits.info) };
  },
  round: forReplica(async (trainer, input: RoundInput) => {
    const output = await trainer.round(input);
    return output.frame === null ? output : withTransfer(output, output.frame.bytes);
  }),
  absorb: forReplica((trainer, arrived: readonly ArrivedFrame[]) => trainer.absorb(arrived)),
  evaluate: forReplica((trainer, { scope, swarmSamples }: { scope: EvaluationScope; swarmSamples: number }) =>
    trainer.evaluate(scope, swarmSamples),
  ),
  sumState: forReplica((trainer) => {
    const sumState = trainer.sumState();
    return withTransfer(sumState, sumState.values);
  }),
  saveModel: async ({ replica }: ReplicaCall<undefined>): Promise<SavedModel> => {
    const bytes = await trainers.get(replica)!.saveModel();
    saveCodeCache();
    return storeModel(init.modelFolder, shards.get(replica)!, bytes);
  },
  rollBack: forReplica((trainer) => trainer.rollBack()),
  snapshot: forReplica((trainer) => {
    const snapshot = trainer.snapshot();
    return withTransfer(snapshot, snapshot.bytes);
  }),
  adopt: forReplica((trainer, adoption: Adoption) => trainer.adopt(adoption)),
  checkpoint: forReplica((trainer, head: CheckpointHead) => {
    const checkpoint = trainer.checkpoint(head);
    return withTransfer(checkpoint, checkpoint);
  }),
});
