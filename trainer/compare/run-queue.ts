import { randomUUID } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { BroadcastChannel } from 'node:worker_threads';
import pLimit, { type LimitFunction } from 'p-limit';
import { fileStamps, statsOf } from '../../runner/local/file-stamps.ts';
import { sum } from '../../runner/results/report/over-peers.ts';
import { hostMemory } from '../../src/system/host-memory.ts';
import { startWorker, ThreadCalls } from '../../src/system/thread-calls.ts';
import { isGpu } from '../compute/compute.ts';
import { hostBytesOf } from '../compute/memory-needs.ts';
import type { PreparedRun } from '../run/prepared-run.ts';
import { dataPathsOf } from '../run/stored-run.ts';
import type { Cell, MeasuredRun } from './measured-run.ts';
import type { SimulationJob } from './simulation-thread.ts';

/** The memory of a thread with TensorFlow.js and a built-in data set. */
const THREAD_BYTES = 2 ** 29;
/** Data in memory may be this many times as large as its files. */
const DATA_EXPANSION = 4;
/** The share of this machine's memory that concurrent runs may take. */
const MEMORY_SHARE = 0.75;
const INTERRUPT_EVERY_MS = 100;

/** Returns how many runs of this size the machine can make at once, without changing their results. */
export function defaultJobs({ manifest, simulation }: PreparedRun): number {
  const isTimed = simulation === null || simulation.step.ms === 'measured';
  if (isTimed || (manifest.backend !== null && isGpu(manifest.backend))) return 1;
  const files = [...(fileStamps(dataPathsOf(manifest))?.keys() ?? [])];
  const dataBytes = DATA_EXPANSION * sum(files.map((file) => statsOf(file)?.size ?? 0));
  const fitting = (MEMORY_SHARE * hostMemory()) / (THREAD_BYTES + dataBytes + manifest.peers * hostBytesOf(manifest));
  return Math.max(1, Math.min(availableParallelism(), Math.floor(fitting)));
}

/** Limits how many runs are made at once, and gives each simulation a thread. */
export class RunQueue {
  /** Calls a function once it is its turn. */
  readonly inTurn: LimitFunction;
  readonly #idle: ThreadCalls[] = [];

  constructor(jobs: number) {
    this.inTurn = pLimit(jobs);
  }

  /** Call it in a turn. Returns null if interrupted. */
  async simulate(cell: Cell, interrupt: AbortSignal): Promise<MeasuredRun | null> {
    const thread = this.#idle.pop() ?? new ThreadCalls(startWorker(new URL('./start-thread.js', import.meta.url)));
    const { activeCount, pendingCount, concurrency } = this.inTurn;
    // A large model uses the processors that no other run needs.
    const processors = Math.ceil(availableParallelism() / Math.min(concurrency, activeCount + pendingCount));
    const job: SimulationJob = { ...cell, processors, channel: randomUUID() };
    const interrupts = new BroadcastChannel(job.channel);
    // The message is repeated, because a new thread does not listen yet.
    const timer = setInterval(() => interrupt.aborted && interrupts.postMessage(null), INTERRUPT_EVERY_MS);
    try {
      return await thread.call('simulate', job);
    } finally {
      clearInterval(timer);
      interrupts.close();
      if (thread.isIdle) this.#idle.push(thread);
    }
  }

  /** Must be called after the last run, because the threads keep the process alive. */
  async close(): Promise<void> {
    await this.#idle[0]?.call('saveCodeCache');
    await Promise.all(this.#idle.splice(0).map((thread) => thread.stop()));
  }
}
