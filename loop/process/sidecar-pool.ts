import { availableParallelism } from 'node:os';
import { extname } from 'node:path';
import type { JobPool } from '../../src/kernels/job-pool.ts';
import { configError } from '../../src/support/errors.ts';
import { startThreadPool } from '../../src/system/thread-pool.ts';
import { type Environment, variableIn } from './environment.ts';

/** The loop needs a core. The sidecar's main thread mostly waits while the pool works. */
const LOOP_CORES = 1;
/** Every thread reads every batch of jobs, so more would mostly add to that work. */
const MAX_THREADS = 64;
/** Each thread then has a block of the largest partition. */
const PARAMETERS_PER_THREAD = 2 ** 23;

/** The Python package has this file as `.mjs`. */
const WORKER = new URL(`./pool-worker${extname(import.meta.url)}`, import.meta.url);

/** Returns the size of the pool for a job with this many cores. A single thread would only add messages. */
export function poolThreadsFor(parameters: number, cores: number): number {
  const threads = Math.min(MAX_THREADS, cores - LOOP_CORES, Math.floor(parameters / PARAMETERS_PER_THREAD));
  return threads > 1 ? threads : 0;
}

/** Throws CONFIG_INVALID. */
export function startSidecarPool(parameters: number, env: Environment): Promise<JobPool> {
  const field = 'MURMUR_THREADS';
  const threads = Number(variableIn(env, field) ?? poolThreadsFor(parameters, availableParallelism()));
  if (Number.isInteger(threads) && threads >= 0 && threads <= MAX_THREADS) return startThreadPool(WORKER, threads);
  const problem = `must be a whole number from 0 to ${MAX_THREADS}`;
  throw configError(field, problem, 'unset it to follow the number of cores');
}
