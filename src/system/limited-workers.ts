import { on } from 'node:events';
import { parentPort, type Worker } from 'node:worker_threads';
import { startWorker } from './thread-calls.ts';

const POLL_MS = 250;
/** Starting a worker takes far longer than a small job, so an idle one waits this long for the next. */
const IDLE_MS = 2_000;

/** Workers for jobs that may never end. The limit is on a worker's processor time, so a busy machine does not reach it. */
export class LimitedWorkers {
  readonly #module: URL;
  /** Each idle worker, with the timer that ends it. */
  readonly #idle = new Map<Worker, NodeJS.Timeout>();

  constructor(module: URL) {
    this.#module = module;
  }

  /**
   * Runs a job in a worker, and answers its requests. Returns false if it has computed for `cpuSeconds` since its latest
   * request. Throws what the job or `answer` throws.
   */
  async run<Request>(job: object, cpuSeconds: number, answer: (request: Request) => ArrayBuffer): Promise<boolean> {
    const worker = this.#take();
    // Null until the first poll after a request. No limit applies before the first request.
    let sinceSeconds: number | null = Number.POSITIVE_INFINITY;
    const check = ({ user }: NodeJS.CpuUsage) => {
      sinceSeconds ??= user / 1e6;
      if (user / 1e6 - sinceSeconds > cpuSeconds) void worker.terminate();
    };
    // A worker that is starting or has ended cannot be measured.
    const timer = setInterval(() => worker.cpuUsage().then(check, () => {}), POLL_MS);
    try {
      worker.postMessage(job);
      for await (const [request] of on(worker, 'message', { close: ['exit'] })) {
        sinceSeconds = null;
        if (request === null) {
          this.#keep(worker);
          return true;
        }
        const bytes = answer(request);
        worker.postMessage(bytes, [bytes]);
      }
      return false;
    } catch (error) {
      await worker.terminate();
      throw error;
    } finally {
      clearInterval(timer);
    }
  }

  #take(): Worker {
    const [worker = startWorker(this.#module)] = this.#idle.keys();
    clearTimeout(this.#idle.get(worker));
    this.#idle.delete(worker);
    worker.ref();
    return worker;
  }

  #keep(worker: Worker): void {
    const end = () => {
      this.#idle.delete(worker);
      void worker.terminate();
    };
    worker.unref();
    this.#idle.set(worker, setTimeout(end, IDLE_MS).unref());
  }
}

/** The worker's side of `LimitedWorkers`. */
export function serveJobs<Job>(
  work: (job: Job, ask: (request: object) => Promise<ArrayBuffer>) => Promise<void>,
): void {
  const port = parentPort!;
  const waiting: ((bytes: ArrayBuffer) => void)[] = [];
  const ask = (request: object) => {
    port.postMessage(request);
    return new Promise<ArrayBuffer>((resolve) => waiting.push(resolve));
  };
  // Parts of a failed job may still run, so its error ends the thread.
  const fail = (error: unknown) =>
    process.nextTick(() => {
      throw error;
    });
  port.on('message', (message: Job | ArrayBuffer) => {
    if (message instanceof ArrayBuffer) waiting.shift()!(message);
    else work(message, ask).then(() => port.postMessage(null), fail);
  });
}
