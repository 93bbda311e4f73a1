import { existsSync } from 'node:fs';
import { afterEach, describe, expect, test } from 'vitest';
import type { BlockingCalls } from '../../../../runner/trainer/simulator/blocking-calls.ts';

/** Worker threads need plain JavaScript, so the test uses the built files. */
const built = (file: string) => new URL(`../../../../dist/runner/trainer/simulator/${file}.js`, import.meta.url);

/** The source of the worker thread. */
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
  const module: typeof import('../../../../runner/trainer/simulator/blocking-calls.ts') = await import(
    built('blocking-calls').href
  );
  const calls = new module.BlockingCalls(new URL(`data:text/javascript,${encodeURIComponent(body)}`));
  started.push(calls);
  return calls;
}

const call = (method: string, argument: unknown = null, dueMs = 0) => ({ method, argument, dueMs });

describe.skipIf(!existsSync(built('blocking-calls')))('blocking calls (built by npm run build)', () => {
  test("return each call's own answer, in any order", async () => {
    const calls = await blockingCalls();
    const first = calls.ask(call('keep', 'first'));
    const second = calls.ask(call('keep', 'second'));
    expect([calls.answerTo(second), calls.answerTo(first)]).toEqual(['second', 'first']);
    expect(await calls.eventualAnswerTo(calls.ask(call('keep', 'third')))).toBe('third');
  });

  test('are handled in order of their deadlines', async () => {
    const calls = await blockingCalls();
    // Keep the thread busy until all calls have been sent.
    calls.answerTo(calls.ask(call('order')));
    calls.ask(call('idle', 200));
    const asked = [30, 10, 20, 10].map((dueMs, index) => calls.ask(call('keep', `${dueMs} ${index}`, dueMs)));
    for (const id of asked) calls.answerTo(id);
    expect(calls.answerTo(calls.ask(call('order')))).toEqual(['10 1', '10 3', '20 2', '30 0']);
  });

  test("rethrow the handler's error, and the thread keeps serving", async () => {
    const calls = await blockingCalls();
    expect(() => calls.answerTo(calls.ask(call('refuse')))).toThrow(/not that/);
    expect(calls.answerTo(calls.ask(call('keep', 'still here')))).toBe('still here');
  });

  test('throw instead of blocking once the thread has exited', async () => {
    const calls = await blockingCalls();
    for (const method of ['exit', 'keep']) expect(() => calls.answerTo(calls.ask(call(method)))).toThrow(/status 3/);
    await expect(calls.eventualAnswerTo(calls.ask(call('keep')))).rejects.toThrow(/status 3/);
  });
});
