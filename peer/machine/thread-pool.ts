import { type MessagePort, Worker } from 'node:worker_threads';
import { inlinePool, type Job, type JobPool, type Steps } from '../../src/compute/job-pool.ts';
import { batchesOf } from '../../src/support/batches.ts';
import { Mutex } from '../../src/support/mutex.ts';
import type { SlicedTask } from '../../src/support/sliced-task.ts';
import { packViews, unpackViews } from './shared-views.ts';
import { failureOutcome, type Outcome, serve, ThreadCalls, unwrapOutcome } from './thread-calls.ts';

/** Other work waits for a whole batch, and threads idle at its end. This many jobs per thread keep both short. */
const BATCH_JOBS = 8;
/** The heap of a thread holds little but code. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 2, codeRangeSizeMb: 32 };

/** Every thread gets all inputs, and takes the next one from the shared counter. */
interface Batch {
  readonly name: string;
  readonly inputs: readonly unknown[];
  readonly counter: Int32Array | null;
}

/** Calls of one job that have not been sent yet. */
interface Gathered {
  readonly inputs: unknown[];
  readonly outcomes: Promise<Outcome[]>;
}

interface Thread {
  readonly worker: Worker;
  readonly calls: ThreadCalls;
  pending: number;
}

/**
 * Starts threads whose script calls `serveJobs`. Idle ones do not keep the process alive. Under a limit on the user's
 * processes, the pool gets as many as the system allows.
 */
export async function startThreadPool(script: URL, count: number): Promise<JobPool> {
  const threads = await Promise.all(Array.from({ length: count }, () => startThread(script)));
  const started = threads.filter((thread) => thread !== null);
  return started.length === 0 ? inlinePool : new ThreadPool(started);
}

export function serveJobs(port: MessagePort, jobs: readonly Job<never, unknown>[]): void {
  const run = async ({ name, inputs, counter }: Batch) => {
    const job = jobs.find((each) => each.name === name)!;
    const outcomes = new Map<number, Outcome>();
    const next = () => (counter === null ? outcomes.size : Atomics.add(counter, 0, 1));
    for (let index = next(); index < inputs.length; index = next()) {
      try {
        outcomes.set(index, { value: packViews(job.run(unpackViews(inputs[index]) as never)) });
      } catch (error) {
        outcomes.set(index, failureOutcome(error));
      }
    }
    return outcomes;
  };
  serve(port, { run, start: async () => {} });
}

async function startThread(script: URL): Promise<Thread | null> {
  try {
    const worker = new Worker(script, { resourceLimits: RESOURCE_LIMITS });
    const calls = new ThreadCalls(worker);
    await calls.call('start');
    worker.unref();
    return { worker, calls, pending: 0 };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_WORKER_INIT_FAILED') return null;
    throw error;
  }
}

function outputOf<Output>(outcome: Outcome): Output {
  return unpackViews(unwrapOutcome(outcome)) as Output;
}

class ThreadPool implements JobPool {
  readonly #threads: readonly Thread[];
  readonly #mutex = new Mutex();
  readonly #gathering = new Map<string, Gathered>();
  readonly #freeCounters: Int32Array[] = [];

  constructor(threads: readonly Thread[]) {
    this.#threads = threads;
  }

  get threads(): number {
    return this.#threads.length;
  }

  allocate(bytes: number): SharedArrayBuffer {
    return new SharedArrayBuffer(bytes);
  }

  /** Calls that are made at once share their messages. */
  async call<Input, Output>(job: Job<Input, Output>, input: Input): Promise<Output> {
    const { inputs, outcomes } = this.#gathering.get(job.name) ?? this.#gather(job.name);
    const index = inputs.push(input) - 1;
    return outputOf((await outcomes)[index]!);
  }

  *forEach<Item, Input, Output>(
    items: readonly Item[],
    job: Job<Input, Output>,
    { prepare, conclude }: Steps<Item, Input, Output>,
  ): SlicedTask {
    for (const batch of batchesOf(items, BATCH_JOBS * this.threads)) {
      yield this.#mutex.run(async () => {
        const inputs = batch.map((item) => prepare(item));
        const outputs = (await this.#run(job.name, inputs)).map(outputOf<Output>);
        for (const [index, item] of batch.entries()) conclude?.(outputs[index]!, item);
      });
    }
  }

  *exclusively<T>(task: SlicedTask<T>): SlicedTask<T> {
    for (;;) {
      let slice!: ReturnType<typeof task.next>;
      yield this.#mutex.run(() => {
        slice = task.next();
      });
      if (slice.done) return slice.value;
      yield slice.value;
    }
  }

  #gather(name: string): Gathered {
    const inputs: unknown[] = [];
    const outcomes = Promise.resolve().then(() => {
      this.#gathering.delete(name);
      return this.#run(name, inputs);
    });
    this.#gathering.set(name, { inputs, outcomes });
    return { inputs, outcomes };
  }

  async #run(name: string, inputs: readonly unknown[]): Promise<Outcome[]> {
    const counter = this.#freeCounters.pop() ?? new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    const batch = { name, inputs: inputs.map(packViews), counter: inputs.length > 1 ? counter.fill(0) : null };
    const threads = this.#threads.toSorted((a, b) => a.pending - b.pending).slice(0, inputs.length);
    const answers = await Promise.all(threads.map((thread) => this.#send(thread, batch)));
    this.#freeCounters.push(counter);
    const outcomes = new Map(answers.flatMap((each) => [...each]));
    // The inputs stay reachable until here, and so their memory stays mapped.
    return inputs.map((_, index) => outcomes.get(index)!);
  }

  async #send(thread: Thread, batch: Batch): Promise<Map<number, Outcome>> {
    if (thread.pending++ === 0) thread.worker.ref();
    try {
      return await thread.calls.call('run', batch);
    } finally {
      if (--thread.pending === 0) thread.worker.unref();
    }
  }
}
