import { existsSync } from 'node:fs';
import { afterEach, describe, expect, test } from 'vitest';
import type { BlockingCalls } from '../../../runner/simulator/blocking-calls.ts';

/** Threads are plain JavaScript, so that both sides are tested as they were built. */
const built = (file: string) => new URL(`../../../dist/runner/simulator/${file}.js`, import.meta.url);

/** The body of the answering thread. */
const body = `
import { answerCalls } from '${built('answer-calls')}';
import { workerData } from 'node:worker_threads';
const order = [];
await answerCalls(workerData, {
  keep: async (name) => { order.push(name); return name; },
  idle: (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms),
  order: () => order,
  refuse: () => { throw new RangeError('not that'); },
  exit: () => process.exit(3),
});
`;

const started: BlockingCalls[] = [];
afterEach(() => Promise.all(started.splice(0).map((calls) => calls.stop())));

async function blockingCalls(): Promise<BlockingCalls> {
  const module: typeof import('../../../runner/simulator/blocking-calls.ts') = await import(
    built('blocking-calls').href
  );
  const calls = new module.BlockingCalls(new URL(`data:text/javascript,${encodeURIComponent(body)}`));
  started.push(calls);
  return calls;
}

const call = (method: string, argument: unknown = null, dueMs = 0) => ({ method, argument, dueMs });

describe.skipIf(!existsSync(built('blocking-calls')))('blocking calls (built by npm run build)', () => {
  test('are answered while this thread stands still, each with its own answer, in any order', async () => {
    const calls = await blockingCalls();
    const [first, second] = [calls.ask(call('keep', 'first')), calls.ask(call('keep', 'second'))];
    expect([calls.answerTo(second), calls.answerTo(first)]).toEqual(['second', 'first']);
    expect(await calls.eventualAnswerTo(calls.ask(call('keep', 'third')))).toBe('third');
  });

  test('what is due first is answered first', async () => {
    const calls = await blockingCalls();
    // Until all have been asked the thread has something else to do.
    calls.answerTo(calls.ask(call('order')));
    calls.ask(call('idle', 200));
    const asked = [30, 10, 20, 10].map((dueMs, index) => calls.ask(call('keep', `${dueMs} ${index}`, dueMs)));
    for (const id of asked) calls.answerTo(id);
    expect(calls.answerTo(calls.ask(call('order')))).toEqual(['10 1', '10 3', '20 2', '30 0']);
  });

  test('throw what the other side threw, which serves on', async () => {
    const calls = await blockingCalls();
    expect(() => calls.answerTo(calls.ask(call('refuse')))).toThrow(/not that/);
    expect(calls.answerTo(calls.ask(call('keep', 'still here')))).toBe('still here');
  });

  test('nobody waits for a thread that has ended, now or later', async () => {
    const calls = await blockingCalls();
    for (const method of ['exit', 'keep']) expect(() => calls.answerTo(calls.ask(call(method)))).toThrow(/status 3/);
    await expect(calls.eventualAnswerTo(calls.ask(call('keep')))).rejects.toThrow(/status 3/);
  });
});
