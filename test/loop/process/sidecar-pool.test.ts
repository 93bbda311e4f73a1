import { BroadcastChannel } from 'node:worker_threads';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ReplayedSidecar } from '../../../benchmarks/sidecar-replay.ts';
import { poolThreadsFor, startSidecarPool } from '../../../loop/process/sidecar-pool.ts';
import { digestJob } from '../../../peer/accumulator/region.ts';
import { addJob } from '../../../peer/accumulator/vectors/update-adder.ts';
import { inlinePool } from '../../../src/kernels/job-pool.ts';
import { startThreadPool } from '../../../src/system/thread-pool.ts';

const WORKER = new URL('../../../dist/loop/process/pool-worker.js', import.meta.url);

test('the bits do not depend on the size of the pool', { tags: 'slow' }, async () => {
  // Each partition has two blocks of one tensor, and two updates that share a row.
  const sidecarOf = (name: string, pool = inlinePool) => new ReplayedSidecar(name, 14e6, pool, 7e6);
  const arriving = [await sidecarOf('first').pass(0.3), await sidecarOf('second').pass(0.2)];
  const checks = [];
  for (const threads of [0, 1, 8]) {
    const sidecar = sidecarOf('p', await startThreadPool(WORKER, threads));
    await sidecar.pass(0.2, arriving);
    await sidecar.pass(4.125);
    checks.push(await sidecar.host.check());
  }
  expect(checks[0]!.vector.map(([, updates]) => updates).sort()).toEqual([24, 24, 48]);
  expect(checks).toEqual(Array(3).fill({ ...checks[0], fingerprintHolds: true }));
});

test('a steady stream reuses the memory of its updates', async () => {
  let allocations = 0;
  const allocate = (bytes: number) => {
    allocations++;
    return new ArrayBuffer(bytes);
  };
  const [sender, sidecar] = [
    new ReplayedSidecar('sender', 2e6),
    new ReplayedSidecar('p', 2e6, { ...inlinePool, allocate }),
  ];
  const counts = [allocations];
  for (let pass = 0; pass < 3; pass++) {
    await sidecar.pass(0.8, [await sender.pass(0.8)]);
    counts.push(allocations);
  }
  expect(counts[1]).toBeGreaterThan(counts[0]!);
  expect(counts[3]).toBe(counts[1]);
});

test('an invalid update that a thread has seen is still refused', async () => {
  const { origin, bytes } = (await new ReplayedSidecar('sender', 2e6).pass(0.2))[0]![0]!;
  const { host } = new ReplayedSidecar('p', 2e6, await startThreadPool(WORKER, 1));
  bytes.fill(0, -8);
  await host.prepareFrame!(bytes);
  expect(() => host.read(origin, bytes, Date.now())).toThrow(/payload/);
});

test('a thread sees a view that begins beyond 4 GiB', async () => {
  const pool = await startThreadPool(WORKER, 1);
  const view = new Uint8Array(pool.allocate(2 ** 32 + 8), 2 ** 32, 8).fill(7);
  expect(await pool.call(digestJob, [view])).toBe(digestJob.run([view]));
});

test('no private array is broadcast, and each job still reads its own', async () => {
  const pool = await startThreadPool(WORKER, 2);
  const posted = vi.spyOn(BroadcastChannel.prototype, 'postMessage');
  onTestFinished(() => posted.mockRestore());
  const inputs = [5e6, ...Array(30).fill(1e6), 3, 0].map((length, k) => [
    new Uint8Array(length + 1).fill(k).subarray(1),
  ]);
  const digests: string[] = [];
  const steps = { prepare: (input: Uint8Array[]) => input, conclude: (digest: string) => void digests.push(digest) };
  for (const slice of pool.forEach(inputs, digestJob, steps)) await slice;
  expect(digests).toEqual(inputs.map((input) => digestJob.run(input)));
  const memories = posted.mock.calls.flatMap(([batch]) => (batch as { inputs: { view: unknown[] }[][] }).inputs.flat());
  expect(memories).toHaveLength(inputs.length);
  for (const { view } of memories) expect(view[1]).toBeInstanceOf(SharedArrayBuffer);
});

test('the pool follows the cores and the size of the model', () => {
  expect([2, 3, 8, 32, 224].map((cores) => poolThreadsFor(1e9, cores))).toEqual([0, 2, 7, 31, 64]);
  expect([1e7, 26e6].map((parameters) => poolThreadsFor(parameters, 64))).toEqual([0, 3]);
  expect(() => startSidecarPool(1e9, { MURMUR_THREADS: 'all' })).toThrow(/MURMUR_THREADS/);
});

test('each job of overlapping batches runs once, and a failed one does not affect the others', async () => {
  const pool = await startThreadPool(WORKER, 3);
  const sum = new Int32Array(pool.allocate(4 * 500));
  const calls = [];
  for (let offset = 0; offset < sum.length; offset++) {
    const delta = { positions: null, offset, values: Int32Array.of(1) };
    calls.push(pool.call(addJob, { delta, sum, residual: null, unit: 1, hashSeed: 0, grids: [] }));
    if (offset === 250) calls.push(expect(pool.call(addJob, null as never)).rejects.toThrow(/TypeError/));
    if (offset % 7 < 2) await Promise.resolve();
  }
  await Promise.all(calls);
  expect(new Set(sum)).toEqual(new Set([1]));
});

test('the exit of a thread fails the running jobs and all later ones', async () => {
  const script = `import { parentPort, workerData } from 'node:worker_threads';
    new BroadcastChannel(workerData.channel).onmessage = () => process.exit(3);
    parentPort.postMessage('ready');`;
  const pool = await startThreadPool(new URL(`data:text/javascript,${encodeURIComponent(script)}`), 1);
  for (let call = 0; call < 2; call++) await expect(pool.call(digestJob, [])).rejects.toThrow(/status 3/);
});
