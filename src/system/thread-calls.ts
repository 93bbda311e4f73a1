import { type MessagePort, SHARE_ENV, Worker } from 'node:worker_threads';
import { type Failure, isFailure, MurmurError } from '../support/errors.ts';

interface Call {
  readonly id: number;
  readonly method: string;
  readonly argument: unknown;
}

/** The result or error of a call, as plain data that can be sent between threads. */
export type Outcome = { readonly value: unknown } | { readonly failure: Failure } | { readonly error: string };

type Answer = { readonly id: number } & Outcome;

/** A handler's result whose `buffers` are transferred to the other thread instead of copied. */
export class TransferResult {
  readonly value: unknown;
  readonly buffers: ArrayBuffer[];

  constructor(value: unknown, buffers: ArrayBuffer[]) {
    this.value = value;
    this.buffers = buffers;
  }
}

/**
 * Marks the buffers of `parts` for transfer. Each part must own its buffer, as frames, snapshots and checkpoints do.
 */
export function withTransfer(value: unknown, ...parts: readonly ArrayBufferView[]): TransferResult {
  return new TransferResult(
    value,
    parts.map(({ buffer }) => buffer as ArrayBuffer),
  );
}

type Handlers = Record<string, (argument: never) => unknown>;

/** Serves calls from the other thread, one at a time in order of arrival. */
export function serve(port: MessagePort, handlers: Handlers): void {
  let last: Promise<void> = Promise.resolve();
  port.on('message', ({ id, method, argument }: Call) => {
    last = last.then(async () => {
      try {
        const answer = await handlers[method]!(argument as never);
        const { value, buffers } = answer instanceof TransferResult ? answer : new TransferResult(answer, []);
        port.postMessage({ id, value } satisfies Answer, buffers);
      } catch (error) {
        port.postMessage({ id, ...failureOutcome(error) } satisfies Answer);
      }
    });
  });
}

/** Sends a value that answers no call. See `ThreadCalls`. */
export function sendNotice(port: MessagePort, notice: unknown): void {
  port.postMessage({ notice });
}

/** Serializes a thrown error. A `MurmurError` keeps its code and fields. */
export function failureOutcome(error: unknown): Outcome {
  if (isFailure(error)) return { failure: error.failure };
  return { error: error instanceof Error ? (error.stack ?? error.message) : String(error) };
}

/** Returns the value of an outcome, or rethrows its error. */
export function unwrapOutcome(outcome: Outcome): unknown {
  if ('value' in outcome) return outcome.value;
  throw 'failure' in outcome ? new MurmurError(outcome.failure) : new Error(outcome.error);
}

/** Starts a worker thread that shares this thread's environment, so that it sees a GPU that is assigned later. */
export function startWorker(module: URL): Worker {
  // A worker would inherit --input-type, which Node rejects for a module loaded from a file.
  const hasInputType = process.execArgv.some((flag) => flag.startsWith('--input-type'));
  return new Worker(module, { env: SHARE_ENV, ...(hasInputType && { execArgv: [] }) });
}

/** The client side of the remote procedure calls to a worker thread. */
export class ThreadCalls {
  readonly #worker: Worker;
  readonly #waiting = new Map<number, { resolve: (value: unknown) => void; reject: (error: Error) => void }>();
  #nextId = 0;
  #ended: Error | null = null;

  constructor(worker: Worker, onNotice: (notice: never) => void = () => {}) {
    this.#worker = worker;
    worker.on('message', (message: Answer | { notice: never }) =>
      'notice' in message ? onNotice(message.notice) : this.#settle(message),
    );
    worker.on('error', (error) => this.#end(error instanceof Error ? error : new Error(String(error))));
    worker.on('exit', (code) => this.#end(new Error(`a worker thread exited with status ${code}`)));
  }

  /** Whether the worker is running, and has answered all calls. */
  get isIdle(): boolean {
    return this.#waiting.size === 0 && this.#ended === null;
  }

  /** Terminates the worker, which rejects its pending calls. */
  async stop(): Promise<void> {
    await this.#worker.terminate();
  }

  /** Calls a method in the worker. Rejects if the method throws or the worker exits. */
  call<T>(method: string, argument?: unknown, transferred: readonly ArrayBufferView[] = []): Promise<T> {
    if (this.#ended !== null) return Promise.reject(this.#ended);
    const id = this.#nextId++;
    return new Promise<T>((resolve, reject) => {
      this.#waiting.set(id, { resolve: resolve as (value: unknown) => void, reject });
      this.#worker.postMessage(
        { id, method, argument } satisfies Call,
        transferred.map(({ buffer }) => buffer as ArrayBuffer),
      );
    });
  }

  #settle(answer: Answer): void {
    const { resolve, reject } = this.#waiting.get(answer.id)!;
    this.#waiting.delete(answer.id);
    try {
      resolve(unwrapOutcome(answer));
    } catch (error) {
      reject(error as Error);
    }
  }

  #end(error: Error): void {
    this.#ended ??= error;
    for (const { reject } of this.#waiting.values()) reject(this.#ended);
    this.#waiting.clear();
  }
}
