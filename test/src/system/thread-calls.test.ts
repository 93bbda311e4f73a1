import { Worker } from 'node:worker_threads';
import { afterEach, expect, test } from 'vitest';
import { MurmurError } from '../../../src/support/errors.ts';
import { ThreadCalls } from '../../../src/system/thread-calls.ts';

// The thread starts in plain JavaScript and then enables the TypeScript loader.
const body = new URL('./echo-thread.ts', import.meta.url).href;
const workers: Worker[] = [];

function start(): ThreadCalls {
  const code = `import('tsx/esm/api').then(({ tsImport }) => tsImport('${body}', '${body}'))`;
  const worker = new Worker(code, { eval: true });
  workers.push(worker);
  return new ThreadCalls(worker);
}

afterEach(() => Promise.all(workers.splice(0).map((worker) => worker.terminate())));

test('passes values between threads and matches each response to its call', async () => {
  const calls = start();
  const values = [1, 'two', Float32Array.of(3), { four: [4] }, null, undefined];
  expect(await Promise.all(values.map((value) => calls.call('echo', value)))).toEqual(values);
});

test('transfers the buffers of a result, which detaches them in the worker', async () => {
  const calls = start();
  expect(await calls.call('kept')).toBe(3);
  expect(await calls.call('move')).toEqual({ values: Float32Array.of(1, 2, 3) });
  expect(await calls.call('kept')).toBe(0);
});

test('serves calls one at a time, in order', async () => {
  const calls = start();
  expect(await Promise.all([calls.call('slowly'), calls.call('slowly')])).toEqual([
    [1, 1],
    [2, 2],
  ]);
});

test('preserves error fields and messages, and keeps serving after an error', async () => {
  const calls = start();
  const error = await calls.call('refuse').catch((reason: unknown) => reason);
  expect(error).toBeInstanceOf(MurmurError);
  expect((error as MurmurError).failure).toEqual({
    code: 'DATA_MISSING',
    field: 'data.path',
    path: 'nowhere',
    hint: 'look elsewhere',
  });
  await expect(calls.call('fail')).rejects.toThrow(/broken inside/);
  await expect(calls.call('noSuchMethod')).rejects.toThrow(/function/);
  expect(await calls.call('echo', 'still here')).toBe('still here');
});

test.each([
  ['exit', /status 3/],
  ['crash', /crashed/],
])('a thread %s rejects pending and later calls', async (method, problem) => {
  const calls = start();
  const waiting = [calls.call(method), calls.call('hang'), calls.call('echo')];
  for (const result of await Promise.allSettled(waiting)) {
    expect(result).toEqual({
      status: 'rejected',
      reason: expect.objectContaining({ message: expect.stringMatching(problem) }),
    });
  }
  await expect(calls.call('echo')).rejects.toThrow(problem);
});
