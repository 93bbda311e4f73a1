import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** The young generation is collected whenever buffers of this total size have been allocated. */
const YOUNG_BUFFER_BYTES = 2 ** 22;

/**
 * Tunes V8 for a small heap that refers to large, short-lived buffers. V8 counts those toward a full collection, but not
 * toward one of the young generation, which frees them at a fiftieth of the cost. Returns a function to call after requests.
 */
export function tuneGarbageCollection(): () => void {
  for (const flag of ['--semi-space-growth-factor=1', '--heap-growing-percent=100', '--expose-gc'])
    setFlagsFromString(flag);
  const collect: (options: { type: 'minor' }) => void = runInNewContext('gc');
  let lowest = Number.POSITIVE_INFINITY;
  return () => {
    const bytes = getHeapStatistics().external_memory;
    lowest = Math.min(lowest, bytes);
    if (bytes - lowest < YOUNG_BUFFER_BYTES) return;
    collect({ type: 'minor' });
    lowest = bytes;
  };
}
