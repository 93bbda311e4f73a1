import '../../../src/support/polyfill.ts';
import { constants, getPriority, setPriority } from 'node:os';
import { resolve } from 'node:path';
import { parentPort } from 'node:worker_threads';
import { sharedReader } from '../../../protocols/updates/shared-reader.ts';
import { type BackendName, isGpu } from '../../../src/compute/compute.ts';
import { useKernelThreads } from '../../../src/compute/kernel-set.ts';
import { createCompute } from '../../../src/compute/tensorflow-compute.ts';
import { modelAtFault, requireFit } from '../../../src/data/check-sample-shape.ts';
import { evaluationSamples } from '../../../src/data/evaluation-samples.ts';
import { loadDataset } from '../../../src/data/load.ts';
import { dataFieldsOf, taskForData } from '../../../src/data/task-for-data.ts';
import type { Manifest } from '../../../src/manifest.ts';
import type { OriginKey } from '../../../src/sum/origin.ts';
import { nodeDisk } from '../../../src/support/disk.ts';
import { isFailure } from '../../../src/support/errors.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { systemClock } from '../../../src/support/system-clock.ts';
import { probeBackend } from '../../machine/tensorflow-home.ts';
import type {
  Adoption,
  ArrivedFrame,
  EvaluationScope,
  ReplicaInfo,
  RoundInput,
  Shipped,
} from '../../replica/replica-host.ts';
import type { RoundRunner } from '../../replica/round-runner.ts';
import { readStart, startValues } from '../start-values.ts';
import { swarmConfigOf } from '../swarm-config-of.ts';
import { createTrainerRunner, type TrainerComponents } from '../trainer.ts';
import { moved, serve } from './thread-calls.ts';

/** What the thread is started with: what all its replicas share. */
export interface ReplicaThreadInit {
  readonly manifest: Manifest;
  /** Whether it is for several replicas, which take in the same updates. */
  readonly isShared: boolean;
  /** That each of its kernels takes. */
  readonly kernelThreads: number;
  readonly cacheFolder: string;
  readonly tensorflowFolder: string;
  /** Where the replicas go that are shipped, named after their shards; null where nobody wants them. */
  readonly shippedFolder: string | null;
}

/** What one of its replicas is started with. */
export interface ReplicaStart {
  readonly shard: number;
  readonly origin: OriginKey;
  readonly checkpoint: Uint8Array | null;
}

/** A call is for one of the thread's replicas, by its number. */
export interface ReplicaCall<T> {
  readonly replica: number;
  readonly argument: T;
}

/**
 * How much nicer the thread of several replicas is than the others: what others wait for, statuses and relayed updates, goes
 * first. Where 64 peers shared two processors as equals, a network thread came a second late to all that it did, and updates
 * 14 rounds.
 */
const NICENESS = 10;

/**
 * The worker thread of a process with real peers: builds a trainer for each from the manifest, and answers the network
 * thread's calls. A peer has hardly more than one call under way, so that first come, first served is fair to all.
 */
let init: ReplicaThreadInit;
const trainers = new Map<number, RoundRunner>();
const shards = new Map<number, number>();
const backendFallbacks: string[] = [];
let components: Promise<TrainerComponents> | null = null;

/** On Linux a priority is the thread's own, elsewhere its process'. */
function giveWay(): void {
  if (process.platform !== 'linux') return;
  try {
    setPriority(Math.min(constants.priority.PRIORITY_LOW, getPriority() + NICENESS));
  } catch {
    // Some sandboxes refuse it: then all are equals.
  }
}

/** Data and compute, once for all replicas. */
async function loadComponents(): Promise<TrainerComponents> {
  const { manifest, isShared, cacheFolder, tensorflowFolder } = init;
  const dataset = await loadDataset(dataFieldsOf(manifest), manifest.seed, { disk: nodeDisk, cacheFolder });
  const { model, backend } = manifest;
  requireFit(model.topology, dataset, modelAtFault);
  const compute = await createCompute({
    topology: model.topology,
    task: taskForData(manifest, dataset),
    backend,
    tensorflowFolder,
    probe: probeBackend,
    onFallback: (message) => backendFallbacks.push(message),
  });
  const random = seededRandom(manifest.seed).fork('evaluation');
  const samples = evaluationSamples(dataset, manifest.evaluation.samples, random);
  const start = startValues(manifest, compute.layout, await readStart(manifest));
  return {
    compute,
    dataset,
    samples,
    clock: systemClock,
    start,
    ...(isShared && { reader: sharedReader(swarmConfigOf(manifest)) }),
    isOnDevice: isGpu(compute.backend),
  };
}

/** A handler of calls for a replica that has started. */
function of<T>(answer: (trainer: RoundRunner, argument: T) => unknown) {
  return async ({ replica, argument }: ReplicaCall<T>) => answer(trainers.get(replica)!, argument);
}

/** The same for calls that need the trainer's vectors in the process' own memory. */
function ofSettled<T>(answer: (trainer: RoundRunner, argument: T) => unknown) {
  return of(async (trainer, argument: T) => {
    await trainer.settle();
    return answer(trainer, argument);
  });
}

serve(parentPort!, {
  begin: async (given: ReplicaThreadInit): Promise<void> => {
    init = given;
    if (init.isShared) giveWay();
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
    const { warnings = [], ...info } = trainer.info();
    const fallbacks = backendFallbacks.splice(0).map((message) => ({ code: 'BACKEND_FALLBACK', message }));
    return { ...info, warnings: [...fallbacks, ...warnings] };
  },
  round: of(async (trainer, input: RoundInput) => {
    const output = await trainer.round(input);
    return output.frame === null ? output : moved(output, output.frame.bytes);
  }),
  absorb: ofSettled((trainer, arrived: readonly ArrivedFrame[]) => trainer.absorb(arrived)),
  evaluate: of((trainer, { scope, swarmSamples }: { scope: EvaluationScope; swarmSamples: number }) =>
    trainer.evaluate(scope, swarmSamples),
  ),
  sumState: of((trainer) => {
    const sumState = trainer.sumState();
    return moved(sumState, sumState.values);
  }),
  ship: async ({ replica }: ReplicaCall<undefined>): Promise<Shipped> => {
    const bytes = await trainers.get(replica)!.ship();
    const replicaBytes = bytes.length;
    const file = init.shippedFolder && resolve(init.shippedFolder, `${shards.get(replica)}.mur`);
    try {
      if (file !== null) await nodeDisk.replace(file, bytes);
      return { file, replicaBytes };
    } catch (error) {
      // What was learned and measured counts all the same.
      if (!isFailure(error)) throw error;
      return { file: null, replicaBytes, problem: `cannot write ${file}` };
    }
  },
  rollBack: of((trainer) => trainer.rollBack()),
  snapshot: of((trainer) => {
    const snapshot = trainer.snapshot();
    return moved(snapshot, snapshot.bytes);
  }),
  adopt: ofSettled((trainer, adoption: Adoption) => trainer.adopt(adoption)),
  checkpoint: ofSettled((trainer) => {
    const checkpoint = trainer.checkpoint();
    return moved(checkpoint, checkpoint);
  }),
});
