import { expect, test } from 'vitest';
import { codingThreadCount, startCodingThreads } from '../../../runner/sidecar/coding-threads.ts';
import { ReplayedSidecar } from '../../benchmarks/sidecar-replay.ts';

const PARAMETERS = 14e6;
const WORKER = new URL('../../../dist/runner/sidecar/coding-worker.js', import.meta.url);
const threadsFor = (parameters: number) => startCodingThreads(2, ReplayedSidecar.modelOf(parameters).config, WORKER);

test('worker threads give the same bits as the thread of the sidecar', { tags: 'integration' }, async () => {
  const arriving = [await new ReplayedSidecar('sender', PARAMETERS).pass(0.2)];
  const [inline, threaded] = [null, threadsFor(PARAMETERS)].map(
    (threads) => new ReplayedSidecar('p', PARAMETERS, threads),
  );
  for (const sidecar of [inline!, threaded!]) await sidecar.pass(0.2, arriving);
  const check = await inline!.replica.check();
  expect(check.vector.map(([, updates]) => updates)).toEqual([24, 24]);
  expect(await threaded!.replica.check()).toEqual(check);
});

test('an invalid update that a worker has seen is still refused', async () => {
  const [[frame]] = (await new ReplayedSidecar('sender', 12_000).pass(0.2)) as [[{ origin: never; bytes: Uint8Array }]];
  const { replica } = new ReplayedSidecar('p', 12_000, threadsFor(12_000));
  frame.bytes.fill(0, -8);
  await replica.decoded.prepare(frame.bytes);
  expect(() => replica.read(frame.origin, frame.bytes, Date.now())).toThrow(/payload/);
});

test('only a large model on a machine with spare cores gets worker threads', () => {
  expect([2, 4, 64].map((cores) => codingThreadCount(1e9, cores))).toEqual([0, 1, 3]);
  expect(codingThreadCount(25e6, 64)).toBe(0);
});
