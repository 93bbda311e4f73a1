import { availableParallelism } from 'node:os';
import { transferablesOf } from '../../peer/learner/learner-calls.ts';
import { inlineTrainers, type VirtualLearner, type VirtualTrainers } from '../../runner/simulator/virtual-trainers.ts';
import type { ThreadCalls } from '../../src/system/thread-calls.ts';
import { hasDeviceMemory, isGpu, REPRODUCIBLE_BACKEND } from '../compute/compute.ts';
import { readTrainableStart } from '../learner/start-values.ts';
import { setTensorFlowEnvironment } from '../machine/tensorflow-home.ts';
import type { Manifest } from '../manifest.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { TrainerThreadPool } from './thread-pool.ts';
import type { MeasuredStep, TrainerCall, TrainersLoad } from './trainers-thread.ts';

/** The number of threads is limited because each holds its own copy of the data set. */
const MAX_THREADS = 8;
/** A step with fewer multiply-adds takes about as long as the call that hands it to another thread. */
const MIN_REMOTE_MULTIPLY_ADDS = 2 ** 22;

function usefulThreads({ model, peers, training }: Manifest, processors: number): number {
  const multiplyAdds = training.batchSize * modelSpecOf(model.topology).multiplyAdds;
  return multiplyAdds < MIN_REMOTE_MULTIPLY_ADDS ? 1 : Math.min(peers, MAX_THREADS, processors);
}

export interface LoadedTrainers extends VirtualTrainers {
  /** Call this after a run, when a thread has compiled all that the next run will need. */
  saveCodeCache?(): Promise<void>;
  /** Must always be called, because threads keep the process alive. */
  stop(): Promise<void>;
}

/** Loads a simulation's trainers into its own thread if one thread is enough, and otherwise into worker threads. */
export async function loadTrainers(manifest: Manifest, pool?: TrainerThreadPool): Promise<LoadedTrainers> {
  const backend = manifest.backend ?? REPRODUCIBLE_BACKEND;
  if (pool?.includesOwnThread && backend === REPRODUCIBLE_BACKEND && usefulThreads(manifest, pool.processors) === 1) {
    const sites = await pool.ownSites();
    await sites.load(manifest, backend);
    return { ...inlineTrainers((shard) => sites.setupOf(shard)), stop: async () => sites.dispose() };
  }
  const trainers = new RemoteTrainers();
  await trainers.load(manifest, pool).catch((error) => trainers.stop().then(() => Promise.reject(error)));
  return trainers;
}

/** Times a step as a real peer would take it if it had this machine to itself, on the backend that it would select. */
export async function measureRealStep(manifest: Manifest): Promise<MeasuredStep> {
  const argument: TrainersLoad = { manifest, kernelThreads: availableParallelism(), backend: manifest.backend };
  const showOtherGpus = setTensorFlowEnvironment();
  // A thread of its own frees the device when it ends.
  const thread = new TrainerThreadPool().take();
  try {
    await thread.call('load', argument).finally(showOtherGpus);
    return await thread.call('measure');
  } finally {
    await thread.stop();
  }
}

/** A worker thread, and the IDs of its trainers that can be freed because their peers crashed. */
interface Host {
  readonly calls: ThreadCalls;
  readonly forgotten: number[];
}

/** Runs the learners of a simulation on a pool of worker threads. Results do not depend on the number of threads. */
export class RemoteTrainers implements LoadedTrainers {
  start: Int32Array = new Int32Array();
  #hosts: readonly Host[] = [];
  readonly #held = new FinalizationRegistry<readonly [Host, number]>(([{ forgotten }, number]) =>
    forgotten.push(number),
  );
  #created = 0;
  /** Null if the threads end with this simulation. */
  #pool: TrainerThreadPool | null = null;

  /** Loads the data, backend and initial weights in every thread. Must be called first. */
  async load(manifest: Manifest, pool?: TrainerThreadPool): Promise<void> {
    // Only the end of a thread frees the weights that its trainers keep on a device.
    if (manifest.backend === null || !hasDeviceMemory(manifest.backend)) this.#pool = pool ?? null;
    const source = this.#pool ?? new TrainerThreadPool();
    const isOnGpu = manifest.backend !== null && isGpu(manifest.backend);
    const { processors } = pool ?? source;
    const threads = isOnGpu ? 1 : usefulThreads(manifest, processors);
    // Divide the CPUs, or the native kernels of every thread would use all of them.
    const argument: TrainersLoad = {
      manifest,
      kernelThreads: Math.floor(processors / threads),
      backend: manifest.backend ?? REPRODUCIBLE_BACKEND,
    };
    const showOtherGpus = setTensorFlowEnvironment();
    this.#hosts = Array.from({ length: threads }, () => ({ calls: source.take(), forgotten: [] }));
    await Promise.all(this.#hosts.map(({ calls }) => calls.call('load', argument))).finally(showOtherGpus);
    this.start = await readTrainableStart(manifest);
  }

  createLearner(shard: number): VirtualLearner {
    const trainer = this.#created++;
    const host = this.#hosts[trainer % this.#hosts.length]!;
    const learner: VirtualLearner = (call) => {
      const addressed: TrainerCall = { ...call, trainer, shard, forgotten: host.forgotten.splice(0) };
      const result = host.calls.call('learner', addressed, transferablesOf(call.method, call.argument));
      // The simulation awaits the result only when it is due, or never if the run ends first.
      result.catch(() => {});
      return () => result;
    };
    this.#held.register(learner, [host, trainer]);
    return learner;
  }

  saveCodeCache(): Promise<void> {
    return this.#hosts[0]!.calls.call('saveCodeCache');
  }

  /** Terminates the threads, or returns them to their pool. */
  async stop(): Promise<void> {
    await Promise.all(this.#hosts.map(({ calls }) => this.#pool?.release(calls) ?? calls.stop()));
  }
}
