import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { ThreadCalls } from '../../peer/machine/thread-calls.ts';
import type { CodingThreads } from '../../peer/sync/streamed-replica.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';

/** The loop, its sync thread and the sidecar's main thread each need a core of their own. */
const RESERVED_CORES = 3;
/** The main thread, which reads the partitions, cannot keep more than this many busy. */
const MAX_THREADS = 3;
/** A thread takes about 12 MB, which is then at most a fifth of a byte per parameter. */
const PARAMETERS_PER_THREAD = 2 ** 26;

/** The Python package has this file as `.mjs`. */
const WORKER = new URL(`./coding-worker${extname(import.meta.url)}`, import.meta.url);

export function codingThreadCount(parameters: number, cores: number): number {
  return Math.max(0, Math.min(MAX_THREADS, cores - RESERVED_CORES, Math.floor(parameters / PARAMETERS_PER_THREAD)));
}

/** Starts worker threads that select, encode and decode. An idle one does not keep the process alive. */
export function startCodingThreads(count: number, { layout, exchange }: SwarmConfig, script = WORKER): CodingThreads {
  const workerData = { layout, unit: fixedPointUnit(exchange.latticeBits) };
  const threads = Array.from({ length: count }, () => {
    const worker = new Worker(script, { workerData, resourceLimits: { maxYoungGenerationSizeMb: 2 } });
    const calls = new ThreadCalls(worker);
    worker.unref();
    return { worker, calls, pending: 0 };
  });
  const call = <T>(method: string, argument: unknown): Promise<T> => {
    const thread = threads.reduce((best, each) => (each.pending < best.pending ? each : best));
    if (thread.pending++ === 0) thread.worker.ref();
    return thread.calls.call<T>(method, argument).finally(() => {
      if (--thread.pending === 0) thread.worker.unref();
    });
  };
  return {
    count,
    encode(views, rate, range) {
      // A view would be sent with its whole buffer.
      const candidates = views.map((each) => ({
        ...each,
        positions: each.positions.slice(),
        values: each.values.slice(),
      }));
      return call('encode', { candidates, rate, range });
    },
    decode: (frame) => call('decode', frame),
  };
}
