import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads';
import { sleep } from '../../../src/system/clock.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import { type Outcome, unwrapOutcome } from '../../../src/system/thread-calls.ts';
import { ANSWERED, ASKED, type BlockingCall, count, createCounters, type Numbered, received } from './call-channel.ts';
import type { GuardInit } from './guard-thread.ts';

/** How often `eventualAnswerTo` polls for an answer. */
const POLL_INTERVAL_MS = 20;

/** Calls to another thread that this thread can wait for synchronously, so that no other event runs in between. */
export class BlockingCalls {
  readonly #guard: Worker;
  readonly #port: MessagePort;
  readonly #end: MessagePort;
  readonly #counters = createCounters();
  readonly #outcomes = new Map<number, Outcome>();
  #asked = 0;
  #taken = 0;
  #ended: Error | null = null;

  /** @param body the module of a worker thread that runs `answerCalls` */
  constructor(body: URL) {
    const calls = new MessageChannel();
    const end = new MessageChannel();
    this.#port = calls.port1;
    this.#end = end.port1;
    const init: GuardInit = { calls: calls.port2, counters: this.#counters, body: body.href, end: end.port2 };
    this.#guard = new Worker(new URL('./guard-thread.js', import.meta.url), {
      workerData: init,
      transferList: [init.calls, init.end],
      // A worker would inherit --input-type, which Node rejects for a module loaded from a file.
      ...(process.execArgv.some((flag) => flag.startsWith('--input-type')) && { execArgv: [] }),
    });
  }

  /** Whether the answers to all calls have been retrieved. */
  get isIdle(): boolean {
    return this.#taken === this.#asked && this.#ended === null;
  }

  /** Sends a call and returns its ID, with which the answer can be retrieved once. */
  ask(call: BlockingCall): number {
    const id = this.#asked++;
    this.#port.postMessage({ ...call, id } satisfies Numbered<BlockingCall>);
    count(this.#counters, ASKED);
    return id;
  }

  /** Blocks until the answer arrives. Rethrows the handler's error, and throws if the other thread has exited. */
  answerTo(id: number): unknown {
    while (true) {
      const answered = Atomics.load(this.#counters, ANSWERED);
      if (this.#hasAnswer(id)) return this.#take(id);
      Atomics.wait(this.#counters, ANSWERED, answered);
    }
  }

  /** Like `answerTo`, but without blocking this thread. */
  async eventualAnswerTo(id: number): Promise<unknown> {
    while (!this.#hasAnswer(id)) await sleep(systemClock, POLL_INTERVAL_MS);
    return this.#take(id);
  }

  async stop(): Promise<void> {
    await this.#guard.terminate();
  }

  #hasAnswer(id: number): boolean {
    for (const { id: answered, ...outcome } of received<Numbered<Outcome>>(this.#port)) {
      this.#outcomes.set(answered, outcome as Outcome);
    }
    if (this.#outcomes.has(id)) return true;
    for (const problem of received<string>(this.#end))
      this.#ended ??= new Error(`the worker thread exited: ${problem}`);
    if (this.#ended !== null) throw this.#ended;
    return false;
  }

  #take(id: number): unknown {
    const outcome = this.#outcomes.get(id)!;
    this.#outcomes.delete(id);
    this.#taken++;
    return unwrapOutcome(outcome);
  }
}
