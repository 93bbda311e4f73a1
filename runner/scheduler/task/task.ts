import { mkdtempSync, rmSync } from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { PeerEvent } from '../../../peer/events/events.ts';
import { hostAddress } from '../../../protocols/transports/libp2p/host-port.ts';
import { RESTARTS_VARIABLE, STARTING_VARIABLE } from '../../../src/system/supervision.ts';
import {
  newActivity,
  type PeerEnd,
  prefixOf,
  STOP_STEPS,
  startFailure,
  startJournaledPeer,
  wasSignaled,
} from '../../launch/host/journaled-peer.ts';
import { reservePorts } from '../../launch/host/ports.ts';
import { CLEAN_CODES, FILES, failureEntry, MAX_JOIN_ADDRESSES, MURMUR_MODULE } from '../../launch/host/protocol.ts';
import { externalAddresses } from '../../local/interfaces.ts';
import { localPlace } from '../../local/launcher-environment.ts';
import { machineShares } from '../../local/machine-shares.ts';
import type { ProcessGroup } from '../../local/process-group.ts';
import { exitText } from '../../results/summary/summary-lines.ts';
import { coresOfTask, loadVariables, placeOfTask, prepareTask } from './prepare-task.ts';
import { HEARTBEAT_MS, type Obstacle, type TaskBoard, type TaskState } from './task-board.ts';
import { TASK_EXIT, type TaskJob } from './task-job.ts';
import type { TaskLog } from './task-log.ts';

/** Each task reads the state of every other one until it trains, so a large job polls less often. */
const POLL_MS = { least: 250, perTask: 20 };
/** After an interruption, a peer waits this long for the others to return. One of them may have been given up. */
const REUNION_MS = 600_000;

/** A job with a very short time limit is warned at once, and would never train. It runs until the limit instead. */
const LEAST_RUN_MS = 60_000;

const EXIT_CODES: Readonly<Record<Obstacle, number>> = {
  stop: TASK_EXIT.done,
  finished: TASK_EXIT.done,
  late: TASK_EXIT.done,
  aborted: TASK_EXIT.aborted,
  restarts: TASK_EXIT.givenUp,
  requeues: TASK_EXIT.givenUp,
};

/** Runs one peer once. The scheduler starts the task again if its exit code asks for that. */
export class Task {
  readonly #job: TaskJob;
  readonly #rank: number;
  readonly #board: TaskBoard;
  readonly #log: TaskLog;
  readonly #activity = newActivity();
  /** Aborts when the scheduler or a marker ends this task. */
  readonly #ending = new AbortController();
  readonly #pollMs: number;
  #state: TaskState;
  #group: ProcessGroup | null = null;
  /** See `arePeersStarting`. */
  #starting: string | null = null;

  constructor(job: TaskJob, rank: number, board: TaskBoard, log: TaskLog) {
    this.#job = job;
    this.#rank = rank;
    this.#board = board;
    this.#log = log;
    this.#state = board.states[rank]!;
    this.#pollMs = Math.max(POLL_MS.least, POLL_MS.perTask * job.invocations.length);
  }

  /** Passes on the scheduler's request to stop. */
  interrupt(): void {
    if (this.#ending.signal.aborted) return;
    this.#ending.abort();
    this.#group?.signal('SIGTERM');
  }

  /** Like `interrupt`, but lets a peer whose run is over save its model. */
  warnOfTimeLimit(): void {
    if (this.#activity.phase !== 'finished' && performance.now() >= LEAST_RUN_MS) this.interrupt();
  }

  /** Returns the exit code. */
  async run(): Promise<number> {
    const obstacle = this.#board.obstacleOf(this.#rank);
    if (obstacle !== null) return this.#endAt(obstacle);
    this.#update({ phase: 'starting', addresses: [], starts: this.#state.starts + 1 });
    this.#log.write({ type: 'start', shard: this.#rank, host: hostname() });
    const timers = [setInterval(() => this.#update({}), HEARTBEAT_MS), setInterval(() => this.#poll(), this.#pollMs)];
    const end = await this.#runPeer().catch((error: Error) => error);
    for (const timer of timers) clearInterval(timer);
    this.#stopWaiting();
    return this.#conclude(end);
  }

  /** Returns null if the task ends before its peer is started. */
  async #runPeer(): Promise<PeerEnd | null> {
    const job = this.#job;
    const { program, relays } = job;
    const { signal } = this.#ending;
    loadVariables(job);
    const { cwd } = await prepareTask(job, signal);
    const onHost = job.on === 'slurm' ? localPlace(process.env).localRank : 0;
    const [port = 0] = await reservePorts(1, job.port && job.port + onHost);
    const own = externalAddresses();
    this.#update({ addresses: (own.length > 0 ? own : ['127.0.0.1']).map((ip) => hostAddress(ip, port)) });
    // Unlike a later write, this one must not fail, because the others would wait in vain.
    this.#board.write(this.#rank, this.#state);
    const others = await this.#awaitOthers();
    if (others === null) return null;
    const { command, variables } = job.invocations[this.#rank]!;
    const threads = program.kind === 'trainer' ? ['--threads', `${coresOfTask()}`] : [];
    const { localRank, localSize } = placeOfTask(job);
    const inherited = { OMP_NUM_THREADS: `${coresOfTask()}`, ...process.env };
    this.#starting = mkdtempSync(join(tmpdir(), 'murmur-starting-'));
    const { group, exited } = await startJournaledPeer({
      program,
      start: {
        shard: this.#rank,
        port,
        join: joinAddresses(others),
        relays,
        command: [...command, ...threads],
        variables,
      },
      prefix: prefixOf(program, () => resolve(FILES.installed, MURMUR_MODULE)),
      cwd,
      env: {
        ...(program.kind === 'script' && localSize > 1 ? machineShares(localSize, inherited)(localRank) : inherited),
        [STARTING_VARIABLE]: this.#starting,
        [RESTARTS_VARIABLE]: `${this.#state.starts - 1}`,
      },
      localRank,
      localSize,
      keyFile: join(job.secrets, FILES.key),
      activity: this.#activity,
      write: (entry) => this.#log.write(entry),
      onEvent: (event) => this.#record(event),
      isStopping: () => signal.aborted,
    });
    this.#group = group;
    if (signal.aborted) group.signal('SIGTERM');
    return exited;
  }

  /**
   * Waits until all tasks run, so that no peer trains without the others while they are queued, or until a swarm is there to
   * join. Returns those tasks, or null if this one is not needed any more.
   */
  async #awaitOthers(): Promise<TaskState[] | null> {
    const board = this.#board;
    let reported = 0;
    for (let waitedMs = 0; !this.#ending.signal.aborted; waitedMs += this.#pollMs) {
      board.read();
      if (board.marker !== undefined || (this.#hasOtherFinished && !this.#state.hasReachedEnd)) break;
      const others = board.runningBeside(this.#rank).filter(({ addresses }) => addresses.length > 0);
      const missing = board.states.length - 1 - others.length;
      const isOverdue = this.#hasRunBegun && (waitedMs > REUNION_MS || this.#hasOtherFinished);
      if (missing === 0 || isOverdue || others.some(({ phase }) => phase === 'training')) return others;
      if (missing !== reported) this.#log.print(`waiting for ${missing} of ${board.states.length} tasks to start`);
      reported = missing;
      await delay(this.#pollMs);
    }
    return null;
  }

  get #hasRunBegun(): boolean {
    return this.#state.hasTrained || this.#board.states.some(({ hasTrained }) => hasTrained);
  }

  get #hasOtherFinished(): boolean {
    return this.#board.states.some(({ hasFinished }) => hasFinished);
  }

  #record(event: PeerEvent): void {
    if (event.type === 'listening') this.#update({ phase: 'listening', hasReachedEnd: false });
    if (event.type === 'started') this.#update({ phase: 'training', hasTrained: true });
    if (event.type === 'finished') this.#update({ hasReachedEnd: this.#activity.phase === 'finished' });
  }

  #poll(): void {
    const board = this.#board;
    this.#log.poll();
    if (this.#starting === null) board.list();
    else board.read();
    const isAnyLoading = board.runningBeside(this.#rank).some(({ phase }) => phase === 'starting');
    if (this.#state.phase === 'training' || (this.#state.phase === 'listening' && !isAnyLoading)) this.#stopWaiting();
    if (board.marker !== undefined && !this.#ending.signal.aborted) void this.#stop();
  }

  async #stop(): Promise<void> {
    this.#ending.abort();
    for (const { signal, waitMs } of STOP_STEPS[this.#job.program.kind]) {
      this.#group?.signal(signal);
      await delay(waitMs);
    }
    this.#group?.signal('SIGKILL');
  }

  /** From now on, the peer waits for a missing one only until its usual timeout. */
  #stopWaiting(): void {
    if (this.#starting !== null) rmSync(this.#starting, { recursive: true, force: true });
    this.#starting = null;
  }

  #conclude(end: PeerEnd | Error | null): number {
    const { program, maxRestarts } = this.#job;
    const rank = this.#rank;
    this.#board.read();
    const outcome = this.#outcomeOf(end);
    const isAborted = outcome === 'crashed' && !this.#hasRunBegun;
    if (end instanceof Error) this.#log.write(failureEntry(end));
    else if (isAborted) this.#log.write(failureEntry(startFailure(program, rank, hostname(), end!)));
    if (isAborted) this.#board.abort();
    const crashes = this.#state.crashes + (outcome === 'crashed' ? 1 : 0);
    this.#update({ phase: 'exited', crashes, hasFinished: outcome === 'finished' });
    this.#board.read();
    if (outcome === 'finished') return TASK_EXIT.done;
    const obstacle = this.#board.obstacleOf(rank);
    if (end !== null && !(end instanceof Error) && this.#board.marker === undefined) {
      const what = outcome === 'crashed' ? exitText(end) : 'was stopped by the scheduler';
      const count = outcome === 'crashed' ? ` (failure ${crashes}; --max-restarts is ${maxRestarts})` : '';
      this.#log.write({ type: 'notice', text: `[${rank}] on ${hostname()} ${what}${count}` });
    }
    return obstacle === null ? TASK_EXIT[outcome] : this.#endAt(obstacle);
  }

  #outcomeOf(end: PeerEnd | Error | null): 'finished' | 'interrupted' | 'crashed' {
    const { program } = this.#job;
    const wasAsked = this.#ending.signal.aborted;
    if (end === null || end instanceof Error) return end === null || wasAsked ? 'interrupted' : 'crashed';
    const isClean = CLEAN_CODES[program.kind].includes(end.code) && end.hasListened;
    // A script may handle a signal and exit normally.
    if (isClean && (end.phase === 'finished' || (!wasAsked && program.kind === 'script'))) return 'finished';
    return wasAsked || wasSignaled(program, end) ? 'interrupted' : 'crashed';
  }

  #endAt(obstacle: Obstacle): number {
    const rank = this.#rank;
    const notice = (text: string) => this.#log.write({ type: 'notice', text });
    if (obstacle === 'late')
      notice(`[${rank}] does not train any further, because the other peers have finished the run`);
    if (obstacle === 'restarts') notice(`warning: [${rank}] is not restarted, because --max-restarts is used up`);
    if (obstacle === 'requeues')
      notice(`warning: [${rank}] is not requeued, because --max-requeues ${this.#job.maxRequeues} is used up`);
    return EXIT_CODES[obstacle];
  }

  #update(change: Partial<TaskState>): void {
    this.#state = { ...this.#state, ...change };
    try {
      this.#board.write(this.#rank, this.#state);
    } catch (error) {
      this.#log.print(`cannot write the state of this task: ${(error as Error).message}`);
    }
  }
}

/** Returns the first address of every task, then the second, and so on. */
function joinAddresses(tasks: readonly TaskState[]): string[] {
  return tasks
    .flatMap(({ addresses }) => addresses.map((address, order) => ({ address, order })))
    .sort((one, other) => one.order - other.order)
    .slice(0, MAX_JOIN_ADDRESSES)
    .map(({ address }) => address);
}
