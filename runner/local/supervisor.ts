import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { PeerEvent } from '../../peer/events/events.ts';
import { tryOrNull } from '../../src/support/try-or-null.ts';
import { type Clock, sleep } from '../../src/system/clock.ts';
import { RESTARTS_VARIABLE, STARTING_VARIABLE } from '../../src/system/supervision.ts';
import type { RunnerEvent } from '../events/event-sink.ts';
import type { ProcessEnd } from '../events/run-metrics.ts';

export interface SupervisedProcess<Exit = ProcessEnd> {
  readonly pid: number | undefined;
  /** Resolves when the process has ended and all its events are recorded. It never rejects. */
  readonly exited: Promise<Exit>;
  signal(signal: NodeJS.Signals): unknown;
}

/** One start of a process. */
export interface Attempt {
  readonly shards: readonly number[];
  /** The number of earlier starts. */
  readonly restarts: number;
  /** What the supervisor adds to the process's environment. */
  readonly variables: Readonly<Record<string, string>>;
}

export interface StopStep {
  readonly signal: NodeJS.Signals;
  /** The time until the next step. After the last one, all processes are killed. */
  readonly waitMs: number;
  /** Whether to spare the processes whose peers have begun to finish. */
  readonly sparesFinishing?: boolean;
}

/** What a supervisor runs. */
export interface SupervisedProgram<Exit = ProcessEnd> {
  /** The shards of each process. */
  readonly processes: readonly (readonly number[])[];
  readonly stopSteps: readonly StopStep[];
  start(attempt: Attempt): SupervisedProcess<Exit> | Promise<SupervisedProcess<Exit>>;
  /** Called when a process has exited by itself. It throws to stop all others. */
  shouldRestart(attempt: Attempt, exit: Exit): boolean;
}

export interface SupervisorComponents {
  readonly clock: Clock;
  readonly emit: (event: RunnerEvent) => void;
}

/** Starts a workload's processes on this machine together, restarts those that fail, and stops them in order. */
export class Supervisor<Exit extends ProcessEnd = ProcessEnd> {
  readonly #components: SupervisorComponents;
  readonly #workload: SupervisedProgram<Exit>;
  readonly #running = new Map<SupervisedProcess<Exit>, Attempt>();
  readonly #starts: Promise<unknown>[] = [];
  /** The shards that have emitted each type of event. */
  readonly #emitted = new Map<PeerEvent['type'], Set<number>>();
  readonly #over = new AbortController();
  /** See `arePeersStarting`. */
  #marker: string | null = null;
  #stopping: Promise<void> | null = null;

  constructor(components: SupervisorComponents, workload: SupervisedProgram<Exit>) {
    this.#components = components;
    this.#workload = workload;
  }

  get isStopping(): boolean {
    return this.#stopping !== null;
  }

  /** Resolves when every process has exited. It then throws the first error of the workload, if there was one. */
  async run(signal: AbortSignal): Promise<void> {
    const errors: unknown[] = [];
    const stop = () => this.stop();
    const fail = (error: unknown) => {
      errors.push(error);
      stop();
    };
    // Without a writable temporary folder, peers wait for each other only until their usual timeout.
    this.#marker = tryOrNull(() => mkdtempSync(join(tmpdir(), 'murmur-starting-')));
    if (signal.aborted) stop();
    signal.addEventListener('abort', stop);
    await Promise.all(this.#workload.processes.map((shards) => this.#supervise(shards).catch(fail)));
    signal.removeEventListener('abort', stop);
    this.#over.abort();
    this.stopWaiting();
    if (errors.length > 0) throw errors[0];
  }

  /** Call with every event of every peer. */
  record(shard: number, { type }: PeerEvent): void {
    this.#emitted.getOrInsert(type, new Set()).add(shard);
    if (type === 'started') this.stopWaiting();
  }

  /** Returns how many of some shards have emitted an event of this type. By default, all shards count. */
  count(type: PeerEvent['type'], shards?: readonly number[]): number {
    const emitted = this.#emitted.get(type);
    return shards?.filter((shard) => emitted?.has(shard)).length ?? emitted?.size ?? 0;
  }

  /** From now on, peers wait for a missing one only until their usual timeout. */
  stopWaiting(): void {
    if (this.#marker !== null) rmSync(this.#marker, { recursive: true, force: true });
    this.#marker = null;
  }

  /** Only the first call has an effect. */
  stop(steps = this.#workload.stopSteps): void {
    this.stopWaiting();
    this.#stopping ??= this.#stop(steps);
  }

  async #stop(steps: readonly StopStep[]): Promise<void> {
    await Promise.allSettled(this.#starts);
    for (const { signal, waitMs, sparesFinishing } of steps) {
      for (const [child, { shards }] of this.#running)
        if (!sparesFinishing || this.count('finishing', shards) === 0) child.signal(signal);
      await sleep(this.#components.clock, waitMs, this.#over.signal);
    }
    for (const child of this.#running.keys()) child.signal('SIGKILL');
  }

  async #supervise(shards: readonly number[]): Promise<void> {
    const { clock, emit } = this.#components;
    for (let restarts = 0; !this.isStopping; restarts++) {
      const variables = { [STARTING_VARIABLE]: this.#marker ?? '', [RESTARTS_VARIABLE]: `${restarts}` };
      const attempt = { shards, restarts, variables };
      const starting = this.#start(attempt);
      this.#starts.push(starting);
      const child = await starting;
      for (const index of shards)
        emit({ atMs: clock.nowMs(), peer: 'runner', type: 'peer-started', index, pid: child.pid ?? null });
      const exit = await child.exited;
      this.#running.delete(child);
      for (const index of shards)
        emit({ atMs: clock.nowMs(), peer: 'runner', type: 'peer-exited', index, code: exit.code, signal: exit.signal });
      if (this.isStopping || !this.#workload.shouldRestart(attempt, exit)) break;
    }
    this.stopWaiting();
  }

  async #start(attempt: Attempt): Promise<SupervisedProcess<Exit>> {
    const child = await this.#workload.start(attempt);
    this.#running.set(child, attempt);
    return child;
  }
}
