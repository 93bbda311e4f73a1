import { availableParallelism } from 'node:os';
import { isGpu } from '../../src/compute/compute.ts';
import type { Manifest } from '../../src/manifest.ts';
import { BlockingCalls } from './blocking-calls.ts';
import { RemoteTrainer } from './remote-trainer.ts';
import type { TrainersLoad } from './trainers-thread.ts';
import type { CreateTrainer } from './virtual-peer.ts';

/** Each thread has the samples once more. */
const MOST_THREADS = 8;

/** A thread, and those of its trainers that nobody asks any more: peers that crash leave them behind. */
interface Host {
  readonly calls: BlockingCalls;
  readonly forgotten: number[];
}

/**
 * The replicas of a simulation, dealt out to threads of their own, as a real peer's is beside its network. Nobody can look
 * into them; all that they answer is what they would here, however many threads there are.
 */
export class RemoteTrainers {
  #hosts: readonly Host[] = [];
  readonly #held = new FinalizationRegistry<readonly [Host, number]>(([{ forgotten }, number]) =>
    forgotten.push(number),
  );
  #created = 0;

  /** Before any is created: data, compute and start. Throws what `ReplicaHost.start` throws. */
  async load(manifest: Manifest): Promise<void> {
    const isOnGpu = manifest.backend !== null && isGpu(manifest.backend);
    const processors = availableParallelism();
    const threads = isOnGpu ? 1 : Math.min(processors, manifest.peers, MOST_THREADS);
    // Native kernels would else take all processors from each thread.
    const argument: TrainersLoad = { manifest, kernelThreads: Math.floor(processors / threads) };
    const body = new URL('./trainers-thread.js', import.meta.url);
    this.#hosts = Array.from({ length: threads }, () => ({ calls: new BlockingCalls(body), forgotten: [] }));
    await Promise.all(
      this.#hosts.map(({ calls }) => calls.eventualAnswerTo(calls.ask({ method: 'load', argument, dueMs: 0 }))),
    );
  }

  /** See `measureStepMs`. */
  async measureStepMs(): Promise<number> {
    const { calls } = this.#hosts[0]!;
    return (await calls.eventualAnswerTo(calls.ask({ method: 'measure', argument: undefined, dueMs: 0 }))) as number;
  }

  readonly create: CreateTrainer = ({ shard, origin, checkpoint }, { clock }) => {
    const number = this.#created++;
    const host = this.#hosts[number % this.#hosts.length]!;
    const start = { shard, origin, checkpoint, forgotten: host.forgotten.splice(0) };
    const trainer = new RemoteTrainer({ calls: host.calls, clock }, number, start);
    this.#held.register(trainer, [host, number]);
    return trainer;
  };

  /** In any case: the process ends no sooner. */
  async stop(): Promise<void> {
    await Promise.all(this.#hosts.map(({ calls }) => calls.stop()));
  }
}
