import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads';

export interface BlockingCall {
  readonly method: string;
  readonly argument: unknown;
  /** The virtual time at which the answer is needed. Calls with earlier deadlines are handled first. */
  readonly dueMs: number;
}

/** A call or its outcome, with the ID that matches the two. */
export type Numbered<T> = T & { readonly id: number };

/** The `workerData` of the thread that handles calls. */
export interface CallChannel {
  readonly calls: MessagePort;
  readonly counters: CallCounters;
}

/** The number of calls and the number of answers, in shared memory. Both threads wait on them with `Atomics.wait`. */
export type CallCounters = Int32Array;
export const ASKED = 0;
export const ANSWERED = 1;

export function createCounters(): CallCounters {
  return new Int32Array(new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT));
}

export function count(counters: CallCounters, which: typeof ASKED | typeof ANSWERED): void {
  Atomics.add(counters, which, 1);
  Atomics.notify(counters, which);
}

/** Yields all messages that have already arrived on a port. */
export function* received<T>(port: MessagePort): Iterable<T> {
  for (let next = receiveMessageOnPort(port); next !== undefined; next = receiveMessageOnPort(port)) yield next.message;
}
