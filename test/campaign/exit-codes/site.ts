import { explain } from '../../../bin/exit-status.ts';
import type { LoopSimulator } from '../../../loop/simulator/loop-simulator.ts';
import { virtualDisk } from '../../../loop/simulator/virtual-disk.ts';
import type { PeerEvent } from '../../../peer/events/events.ts';
import { VirtualMachine } from '../../../runner/simulator/virtual-machine.ts';
import { bootstrapAddresses, peerName } from '../../../runner/simulator/virtual-peer.ts';
import { isFailure, MurmurError } from '../../../src/support/errors.ts';
import { type Random, seededRandom } from '../../../src/support/random.ts';
import { sleep } from '../../../src/system/clock.ts';
import type { Disk } from '../../../src/system/disk.ts';
import type { DrawnJob, Preemption } from './draw-job.ts';
import type { Score } from './site-data.ts';

/** As under Slurm, a process that is asked to leave is killed after this time. */
const GRACE_MS = 30_000;
export const MODEL_FILE = '/models/model';

/** What a site gives to each process that it starts. */
export interface Process {
  readonly site: number;
  readonly simulator: LoopSimulator;
  readonly machine: VirtualMachine;
  readonly random: Random;
  readonly disk: Disk;
  readonly join: readonly string[];
  /** Aborts when the process is asked to leave. */
  readonly term: AbortSignal;
  /** Aborts when it is killed. */
  readonly kill: AbortSignal;
  readonly emit: (event: PeerEvent) => void;
  /** Called at each training step with the replica, in the form that `Program.score` takes. */
  readonly onStep: (replica: Float32Array) => void;
}

/** What the sites of a job run. */
export interface Program {
  /** Trains, writes `MODEL_FILE`, and returns the exit status. */
  run(process: Process): Promise<number>;
  decode(file: Uint8Array): Promise<Float32Array>;
  score(parameters: Float32Array): Promise<Score>;
  dispose(): void;
}

/** A process that has exited with 0. */
export interface Success {
  readonly site: number;
  /** The site's model file at that time. */
  readonly file: Uint8Array | null;
  /** See `Site.replica`. */
  readonly replicas: readonly Float32Array[];
}

export type SiteJob = Pick<DrawnJob, 'seed' | 'sites' | 'stepMs'>;

export interface SiteComponents {
  readonly simulator: LoopSimulator;
  readonly program: Pick<Program, 'run'>;
  readonly say: (what: string) => void;
}

/** A machine with a disk and a scheduler, which starts a preempted process again. */
export class Site {
  /** The replica at the latest step. That of a preempted process is gone, and does not count as one at the end. */
  replica: Float32Array | null = null;
  readonly #components: SiteComponents;
  readonly #job: SiteJob;
  readonly #index: number;
  readonly #files = new Map<string, Uint8Array>();
  #steps = 0;
  #starts = 0;

  constructor(components: SiteComponents, job: SiteJob, index: number) {
    this.#components = components;
    this.#job = job;
    this.#index = index;
  }

  get modelFile(): Uint8Array | null {
    return this.#files.get(MODEL_FILE) ?? null;
  }

  /** Runs the job until a process ends without having been preempted. Calls `onSuccess` for each exit with 0. */
  async submit(onSuccess: () => void): Promise<void> {
    const { simulator, say } = this.#components;
    const { isMissing, delayMs } = this.#job.sites[this.#index]!;
    if (isMissing) return;
    if (delayMs) await sleep(simulator.clock, delayMs);
    for (let isFirst = true; ; isFirst = false) {
      const { status, preemption } = await this.#runProcess(isFirst);
      say(status === null ? 'killed' : `exit ${status}`);
      if (status === 0) onSuccess();
      if (preemption === undefined || status === 0) return;
      this.replica = null;
      if (preemption.downMs === Number.POSITIVE_INFINITY) return;
      await sleep(simulator.clock, preemption.downMs);
    }
  }

  /** The status is null if the process was killed. */
  async #runProcess(isFirst: boolean): Promise<{ status: number | null; preemption: Preemption | undefined }> {
    const { simulator, program, say } = this.#components;
    const { seed, sites } = this.#job;
    const site = this.#index;
    const stepMs = this.#job.stepMs * (sites[site]!.slowdown ?? 1);
    const random = seededRandom(`job ${seed}, site ${site}, start ${this.#starts++}`);
    const [term, kill] = [new AbortController(), new AbortController()];
    const killed = new Promise<null>((resolve) => kill.signal.addEventListener('abort', () => resolve(null)));
    let preemption: Preemption | undefined;
    const onStep = (replica: Float32Array) => {
      if (kill.signal.aborted) return;
      this.replica = replica.slice();
      this.#steps++;
      if (preemption !== undefined) return;
      preemption = sites[site]!.preemptions.find(({ atStep }) => atStep === this.#steps);
      if (preemption === undefined) return;
      say(`preempted at step ${this.#steps}`);
      simulator.clock.after(0, () => term.abort());
      simulator.clock.after(preemption.isGraceful ? GRACE_MS : 0, () => kill.abort());
    };
    const cut = () => simulator.hub.cut(peerName(site));
    kill.signal.addEventListener('abort', cut);
    const exited = program
      .run({
        site,
        simulator,
        machine: new VirtualMachine({ stepMs, evaluationMs: 0, spread: 0.1 }, site, random.fork('machine')),
        random,
        disk: this.#diskFor(kill.signal),
        join: bootstrapAddresses(site, sites.length, isFirst),
        term: term.signal,
        kill: kill.signal,
        emit: ({ atMs: _, peer: __, ...event }) =>
          kill.signal.aborted || event.type === 'progress' || say(JSON.stringify(event)),
        onStep,
      })
      .catch((error: unknown) => {
        if (kill.signal.aborted) return null;
        if (!isFailure(error)) throw error;
        say(error.message);
        return explain(error).status;
      });
    const status = await Promise.race([killed, exited]);
    kill.abort();
    return { status, preemption };
  }

  #diskFor(kill: AbortSignal): Disk {
    const { fullDisk } = this.#job.sites[this.#index]!;
    const disk = virtualDisk(this.#files, () => !kill.aborted);
    const isFull = (path: string) =>
      fullDisk !== null &&
      this.#steps >= fullDisk.atStep &&
      fullDisk.folders.some((name) => path.startsWith(`/${name}`));
    return {
      ...disk,
      async replace(path, content) {
        if (!isFull(path)) return disk.replace(path, content);
        throw new MurmurError({ code: 'DATA_MISSING', field: 'data.path', path, hint: 'ENOSPC: the disk is full' });
      },
    };
  }
}
