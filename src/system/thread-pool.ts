import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { BroadcastChannel, type MessagePort, Worker, workerData } from 'node:worker_threads';
import pLimit from 'p-limit';
import { inlinePool, type Job, type JobPool, type Steps } from '../kernels/job-pool.ts';
import type { SlicedTask } from '../support/sliced-task.ts';
import { packViews, unpackViews } from './shared-views.ts';
import { Staging } from './staging.ts';
import { failureOutcome, type Outcome, unwrapOutcome } from './thread-calls.ts';

/** Other work waits for a whole batch, and threads idle at its end. This many jobs per thread keep both short. */
const BATCH_JOBS = 8;
/** A batch of `forEach` also ends once this many bytes of its inputs have been copied to shared memory. */
const BATCH_STAGED_BYTES = 2 ** 23;
/** The heap of a thread holds little but code. With a limit of 4 GB or more, V8 would also map its built-ins again. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 1, maxOldGenerationSizeMb: 1024, codeRangeSizeMb: 32 };

/** All threads read every batch from one channel. Jobs are numbered in order, and `next` is the first that none has taken. */
interface JobQueue {
  readonly channel: string;
  readonly next: BigInt64Array;
}

interface Batch {
  /** The number of its first job. */
  readonly first: number;
  readonly name: string;
  readonly inputs: readonly unknown[];
}

/** The outcomes of the jobs that one thread has taken from a batch. */
type Answer = readonly [first: number, outcomes: [index: number, Outcome][]];

/** The inputs of a batch's jobs. */
class Inputs {
  readonly packed: unknown[] = [];
  readonly staging: Staging;
  /** While they are reachable, their memory stays mapped. */
  readonly #given: unknown[] = [];

  constructor(staging: Staging) {
    this.staging = staging;
  }

  /** Returns the index of the input. */
  add(input: unknown): number {
    this.packed.push(packViews(input, this.staging));
    return this.#given.push(input) - 1;
  }
}

interface RunningBatch {
  readonly inputs: Inputs;
  readonly outcomes: Map<number, Outcome>;
  readonly resolve: (outcomes: Outcome[]) => void;
  readonly reject: (error: unknown) => void;
}

/** Calls of one job that have not been sent yet. */
interface Gathered {
  readonly inputs: Inputs;
  readonly outcomes: Promise<Outcome[]>;
}

/**
 * Starts threads whose script calls `serveJobs`. Idle ones do not keep the process alive. Under a limit on the user's
 * processes, the pool gets as many as the system allows.
 */
export async function startThreadPool(script: URL, count: number): Promise<JobPool> {
  const next = new BigInt64Array(new SharedArrayBuffer(BigInt64Array.BYTES_PER_ELEMENT));
  const queue = { channel: randomUUID(), next };
  const threads = await Promise.all(Array.from({ length: count }, () => startThread(script, queue)));
  const started = threads.filter((thread) => thread !== null);
  return started.length === 0 ? inlinePool : new ThreadPool(started, queue.channel);
}

export function serveJobs(port: MessagePort, jobs: readonly Job<never, unknown>[]): void {
  const queue: JobQueue = workerData;
  new BroadcastChannel(queue.channel).onmessage = (event) => {
    const { first, name, inputs }: Batch = event.data;
    const job = jobs.find((each) => each.name === name)!;
    const outcomes = new Map<number, Outcome>();
    for (const number of takeJobs(queue, first + inputs.length)) {
      const index = number - first;
      try {
        outcomes.set(index, { value: packViews(job.run(unpackViews(inputs[index]) as never)) });
      } catch (error) {
        outcomes.set(index, failureOutcome(error));
      }
    }
    if (outcomes.size > 0) port.postMessage([first, [...outcomes]] satisfies Answer);
  };
  port.postMessage('ready');
}

/** Claims the jobs before `end` for this thread, one at a time. */
function* takeJobs({ next }: JobQueue, end: number): Generator<number> {
  for (let number = Atomics.load(next, 0); number < end; number = Atomics.load(next, 0))
    if (Atomics.compareExchange(next, 0, number, number + 1n) === number) yield Number(number);
}

async function startThread(script: URL, queue: JobQueue): Promise<Worker | null> {
  try {
    const worker = new Worker(script, { resourceLimits: RESOURCE_LIMITS, workerData: queue });
    await once(worker, 'message');
    return worker;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_WORKER_INIT_FAILED') return null;
    throw error;
  }
}

function outputOf<Output>(outcome: Outcome): Output {
  return unpackViews(unwrapOutcome(outcome)) as Output;
}

class ThreadPool implements JobPool {
  readonly #threads: readonly Worker[];
  readonly #mutex = pLimit(1);
  readonly #gathering = new Map<string, Gathered>();
  readonly #running = new Map<number, RunningBatch>();
  readonly #channel: BroadcastChannel;
  readonly #stagingBuffers: SharedArrayBuffer[] = [];
  #jobs = 0;
  /** After a thread has failed, this gives the error once all have stopped. */
  #failure: Promise<unknown> | null = null;

  constructor(threads: readonly Worker[], channel: string) {
    this.#threads = threads;
    this.#channel = new BroadcastChannel(channel).unref();
    for (const thread of threads) {
      thread
        .on('message', (answer) => this.#receive(answer))
        .on('error', (error) => this.#fail(error))
        .on('exit', (code) => this.#fail(new Error(`a worker thread exited with status ${code}`)))
        .unref();
    }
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
    const index = inputs.add(input);
    return outputOf((await outcomes)[index]!);
  }

  *forEach<Item, Input, Output>(
    items: readonly Item[],
    job: Job<Input, Output>,
    { prepare, conclude }: Steps<Item, Input, Output>,
  ): SlicedTask {
    for (let first = 0; first < items.length;) {
      yield this.#mutex(async () => {
        const inputs = new Inputs(new Staging(this.#stagingBuffers));
        for (const item of items.slice(first, first + BATCH_JOBS * this.threads)) {
          inputs.add(prepare(item));
          if (inputs.staging.bytes >= BATCH_STAGED_BYTES) break;
        }
        const outputs = (await this.#run(job.name, inputs)).map(outputOf<Output>);
        for (const output of outputs) {
          conclude?.(output, items[first]!);
          first++;
        }
      });
    }
  }

  *exclusively<T>(task: SlicedTask<T>): SlicedTask<T> {
    for (;;) {
      let slice!: ReturnType<typeof task.next>;
      yield this.#mutex(() => {
        slice = task.next();
      });
      if (slice.done) return slice.value;
      yield slice.value;
    }
  }

  #gather(name: string): Gathered {
    const inputs = new Inputs(new Staging(this.#stagingBuffers));
    const outcomes = Promise.resolve().then(() => {
      this.#gathering.delete(name);
      return this.#run(name, inputs);
    });
    this.#gathering.set(name, { inputs, outcomes });
    return { inputs, outcomes };
  }

  async #run(name: string, inputs: Inputs): Promise<Outcome[]> {
    if (this.#failure !== null) throw await this.#failure;
    const first = this.#jobs;
    this.#channel.postMessage({ first, name, inputs: inputs.packed } satisfies Batch);
    this.#jobs += inputs.packed.length;
    this.#channel.ref();
    return new Promise((resolve, reject) => this.#running.set(first, { inputs, outcomes: new Map(), resolve, reject }));
  }

  #receive([first, answered]: Answer): void {
    const { inputs, outcomes, resolve } = this.#running.get(first)!;
    for (const [index, outcome] of answered) outcomes.set(index, outcome);
    if (outcomes.size < inputs.packed.length) return;
    this.#running.delete(first);
    if (this.#running.size === 0) this.#channel.unref();
    inputs.staging.release();
    resolve(inputs.packed.map((_, index) => outcomes.get(index)!));
  }

  /** Stops the other threads before it fails any job, so that none still writes to memory that is then being saved. */
  #fail(error: unknown): void {
    this.#failure ??= Promise.all(this.#threads.map((thread) => thread.terminate())).then(() => {
      this.#channel.unref();
      for (const { reject } of this.#running.values()) reject(error);
      return error;
    });
  }
}
