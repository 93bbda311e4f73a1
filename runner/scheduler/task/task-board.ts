import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { tryOrNull } from '../../../src/support/try-or-null.ts';
import { namesIn } from '../../local/file-stamps.ts';
import { MARKERS, type TaskJob } from './task-job.ts';

/** A task rewrites its state at this interval. One that has missed six counts as killed. */
export const HEARTBEAT_MS = 5_000;
const SILENCE_MS = 6 * HEARTBEAT_MS;

const stateSchema = z.object({
  phase: z.enum(['starting', 'listening', 'training', 'exited']),
  /** The multiaddrs of its peer. */
  addresses: z.array(z.string()),
  /** How often it has been started, and how many of those times its peer has crashed. */
  starts: z.int(),
  crashes: z.int(),
  hasTrained: z.boolean(),
  /** Whether its peer has trained to the end of the run. A script may still have had to save its model. */
  hasReachedEnd: z.boolean(),
  hasFinished: z.boolean(),
});
export type TaskState = z.output<typeof stateSchema>;
type StampedState = TaskState & { readonly writtenAtMs: number };

const UNSTARTED: TaskState = {
  phase: 'exited',
  addresses: [],
  starts: 0,
  crashes: 0,
  hasTrained: false,
  hasReachedEnd: false,
  hasFinished: false,
};

/** Why a rank is not to be started again. */
export type Obstacle = 'stop' | 'aborted' | 'finished' | 'late' | 'restarts' | 'requeues';

/**
 * The states of a launch's tasks, each in a file of the shared folder. Tasks find each other here, so they need no DNS, and
 * decide from it whether the run goes on.
 */
export class TaskBoard {
  readonly #job: TaskJob;
  #states: StampedState[] = [];
  #names = new Set<string>();

  constructor(job: TaskJob) {
    this.#job = job;
    this.read();
  }

  /** By rank, as of the last `read`. */
  get states(): readonly TaskState[] {
    return this.#states;
  }

  /** The marker that ends all tasks, as of the last `list`. */
  get marker(): keyof typeof MARKERS | undefined {
    return Object.values(MARKERS).find((name) => this.#names.has(name));
  }

  /** Lists the folder. That also makes NFS forget which files it has not found. */
  list(): void {
    this.#names = new Set(namesIn(this.#job.journal));
  }

  read(): void {
    this.list();
    this.#states = this.#job.invocations.map(
      (_, rank) => this.#stateInFile(rank) ?? this.#states[rank] ?? { ...UNSTARTED, writtenAtMs: 0 },
    );
  }

  /** It writes in place, because an NFS client may go on reading a file that a rename has replaced. */
  write(rank: number, state: TaskState): void {
    writeFileSync(this.#fileOf(rank), JSON.stringify(state));
  }

  abort(): void {
    writeFileSync(join(this.#job.journal, MARKERS.aborted), '');
  }

  /** Returns the other tasks that run now. The file server stamps all files, so the hosts' clocks need not agree. */
  runningBeside(rank: number): TaskState[] {
    const nowMs = this.#states[rank]!.writtenAtMs;
    return this.#states.filter(
      ({ phase, writtenAtMs }, other) => other !== rank && phase !== 'exited' && nowMs - writtenAtMs < SILENCE_MS,
    );
  }

  /** Returns null if a rank that does not run is to be started. */
  obstacleOf(rank: number): Obstacle | null {
    const { starts, crashes, hasReachedEnd, hasFinished } = this.#states[rank]!;
    if (hasFinished) return 'finished';
    if (this.marker !== undefined) return this.marker;
    if (!hasReachedEnd && this.#states.some((other) => other.hasFinished)) return 'late';
    if (crashes > this.#job.maxRestarts) return 'restarts';
    return starts - crashes > this.#job.maxRequeues ? 'requeues' : null;
  }

  /** Returns null if the file does not exist, is being written, or cannot be read at the moment. */
  #stateInFile(rank: number): StampedState | null {
    const file = this.#fileOf(rank);
    const read = () => stateSchema.parse(JSON.parse(readFileSync(file, 'utf8')));
    return tryOrNull(() => ({ ...read(), writtenAtMs: statSync(file).mtimeMs }));
  }

  #fileOf(rank: number): string {
    return join(this.#job.journal, `${rank}.json`);
  }
}
