import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads';
import { type Outcome, valueIn } from '../../peer/trainer/threads/thread-calls.ts';
import { sleep } from '../../src/support/clock.ts';
import { systemClock } from '../../src/support/system-clock.ts';
import { ANSWERED, ASKED, type BlockingCall, count, createCounters, type Numbered, received } from './call-channel.ts';
import type { GuardInit } from './guard-thread.ts';

/** Between two looks for an answer that this thread does not stand still for. */
const LOOK_MS = 20;

/** Calls to another thread whose answers this one can stand still for: nothing else happens here meanwhile. */
export class BlockingCalls {
  readonly #guard: Worker;
  readonly #port: MessagePort;
  readonly #end: MessagePort;
  readonly #counters = createCounters();
  readonly #outcomes = new Map<number, Outcome>();
  #asked = 0;
  #ended: Error | null = null;

  /** @param body the file of a thread that lives in `answerCalls` */
  constructor(body: URL) {
    const [calls, end] = [new MessageChannel(), new MessageChannel()];
    this.#port = calls.port1;
    this.#end = end.port1;
    const init: GuardInit = { calls: calls.port2, counters: this.#counters, body: body.href, end: end.port2 };
    this.#guard = new Worker(new URL('./guard-thread.js', import.meta.url), {
      workerData: init,
      transferList: [init.calls, init.end],
    });
  }

  /** Gives the number by which to take the answer, once. */
  ask(call: BlockingCall): number {
    const id = this.#asked++;
    this.#port.postMessage({ ...call, id } satisfies Numbered<BlockingCall>);
    count(this.#counters, ASKED);
    return id;
  }

  /** Stands still until the answer is there. Throws what the other side threw, or that its thread has ended. */
  answerTo(id: number): unknown {
    while (true) {
      const answered = Atomics.load(this.#counters, ANSWERED);
      if (this.#hasAnswer(id)) return this.#take(id);
      Atomics.wait(this.#counters, ANSWERED, answered);
    }
  }

  /** The same, while this thread goes on. */
  async eventualAnswerTo(id: number): Promise<unknown> {
    while (!this.#hasAnswer(id)) await sleep(systemClock, LOOK_MS);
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
    for (const problem of received<string>(this.#end)) this.#ended ??= new Error(`the thread has ended: ${problem}`);
    if (this.#ended !== null) throw this.#ended;
    return false;
  }

  #take(id: number): unknown {
    const outcome = this.#outcomes.get(id)!;
    this.#outcomes.delete(id);
    return valueIn(outcome);
  }
}
