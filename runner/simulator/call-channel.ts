import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads';

export interface BlockingCall {
  readonly method: string;
  readonly argument: unknown;
  /** When the answer is needed, in virtual time: what is needed sooner is answered sooner. */
  readonly dueMs: number;
}

/** A call or its outcome, on its way between the threads. */
export type Numbered<T> = T & { readonly id: number };

/** What the answering thread is started with. */
export interface CallChannel {
  readonly calls: MessagePort;
  readonly counters: CallCounters;
}

/** Two counters that both threads see, and sleep by: of what was asked, and of what was answered. */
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

/** All that has come by now. */
export function* received<T>(port: MessagePort): Iterable<T> {
  for (let next = receiveMessageOnPort(port); next !== undefined; next = receiveMessageOnPort(port)) yield next.message;
}
