import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** The young generation is collected whenever buffers of this total size have been allocated. */
const YOUNG_BUFFER_BYTES = 2 ** 22;
/** The updates of a smaller model are too small to cause frequent full collections. */
const SMALL_MODEL_PARAMETERS = 2 ** 20;
/** From this size on, a sidecar's memory matters more than a quarter of its time. */
const LARGE_MODEL_PARAMETERS = 2 ** 26;

/**
 * Sets V8's flags for loading the sidecar, when the heap should grow quickly. The code cache is saved and loaded under
 * these flags, because V8 rejects code that was saved under others.
 */
export function useStartupFlags(): void {
  for (const flag of [
    '--semi-space-growth-factor=2',
    '--heap-growing-percent=100',
    '--no-concurrent-array-buffer-sweeping',
    '--no-parallel-scavenge',
    '--no-flush-bytecode',
    '--expose-gc',
  ])
    setFlagsFromString(flag);
}

/**
 * Tunes V8 for a small heap that refers to large, short-lived buffers. V8 counts those toward a full collection, but not
 * toward one of the young generation, which frees them at a fiftieth of the cost. Returns a function to call whenever
 * updates have become garbage.
 */
export function tuneGarbageCollection(): () => void {
  useStartupFlags();
  setFlagsFromString('--semi-space-growth-factor=1');
  const collect: (options: { type: 'minor' }) => void = runInNewContext('gc');
  let lowest = Number.POSITIVE_INFINITY;
  return () => {
    const bytes = getHeapStatistics().external_memory;
    lowest = Math.min(lowest, bytes);
    if (bytes - lowest < YOUNG_BUFFER_BYTES) return;
    collect({ type: 'minor' });
    lowest = getHeapStatistics().external_memory;
  };
}

/** Updates that wait in a queue outlive the young generation. About 50 MB of headroom saves most full collections. */
export function allowHeadroom(parameters: number): void {
  if (parameters < SMALL_MODEL_PARAMETERS || parameters >= LARGE_MODEL_PARAMETERS) return;
  setFlagsFromString('--heap-growing-percent=400');
}
