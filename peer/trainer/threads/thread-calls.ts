import type { MessagePort, Worker } from 'node:worker_threads';
import { type Failure, isFailure, MurmurError } from '../../../src/support/errors.ts';

interface Call {
  readonly id: number;
  readonly method: string;
  readonly argument: unknown;
}

/** What a call came to, in a form that crosses between threads. */
export type Outcome = { readonly value: unknown } | { readonly failure: Failure } | { readonly error: string };

type Answer = { readonly id: number } & Outcome;

/** A handler's answer of which `buffers` leave the thread with it, instead of being copied. */
export class MovedAnswer {
  readonly value: unknown;
  readonly buffers: readonly ArrayBuffer[];

  constructor(value: unknown, buffers: readonly ArrayBuffer[]) {
    this.value = value;
    this.buffers = buffers;
  }
}

/** An answer with parts that own their buffers, as frames, snapshots, snapshots and checkpoints do. */
export function moved(value: unknown, ...parts: readonly ArrayBufferView[]): MovedAnswer {
  return new MovedAnswer(
    value,
    parts.map(({ buffer }) => buffer as ArrayBuffer),
  );
}

type Handlers = Record<string, (argument: never) => Promise<unknown>>;

/** Answers calls from the other thread, in the order in which they come. */
export function serve(port: MessagePort, handlers: Handlers): void {
  let last: Promise<void> = Promise.resolve();
  port.on('message', ({ id, method, argument }: Call) => {
    last = last.then(async () => {
      try {
        const answer = await handlers[method]!(argument as never);
        const { value, buffers } = answer instanceof MovedAnswer ? answer : new MovedAnswer(answer, []);
        port.postMessage({ id, value } satisfies Answer, buffers);
      } catch (error) {
        port.postMessage({ id, ...failureOutcome(error) } satisfies Answer);
      }
    });
  });
}

/** Of a call that threw. Coded errors keep their fields. */
export function failureOutcome(error: unknown): Outcome {
  if (isFailure(error)) return { failure: error.failure };
  return { error: error instanceof Error ? (error.stack ?? error.message) : String(error) };
}

/** Throws where the call did. */
export function valueIn(outcome: Outcome): unknown {
  if ('value' in outcome) return outcome.value;
  throw 'failure' in outcome ? new MurmurError(outcome.failure) : new Error(outcome.error);
}

/** The calling side. */
export class ThreadCalls {
  readonly #worker: Worker;
  readonly #waiting = new Map<number, { resolve: (value: unknown) => void; reject: (error: Error) => void }>();
  #nextId = 0;
  #ended: Error | null = null;

  constructor(worker: Worker) {
    this.#worker = worker;
    worker.on('message', (answer: Answer) => this.#settle(answer));
    worker.on('error', (error) => this.#end(error instanceof Error ? error : new Error(String(error))));
    worker.on('exit', (code) => this.#end(new Error(`the replica thread ended with status ${code}`)));
  }

  /** Rejects with what the other side threw, or when its thread ends. */
  call<T>(method: string, argument?: unknown): Promise<T> {
    if (this.#ended !== null) return Promise.reject(this.#ended);
    const id = this.#nextId++;
    return new Promise<T>((resolve, reject) => {
      this.#waiting.set(id, { resolve: resolve as (value: unknown) => void, reject });
      this.#worker.postMessage({ id, method, argument } satisfies Call);
    });
  }

  #settle(answer: Answer): void {
    const { resolve, reject } = this.#waiting.get(answer.id)!;
    this.#waiting.delete(answer.id);
    try {
      resolve(valueIn(answer));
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
