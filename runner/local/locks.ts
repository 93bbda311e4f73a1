import { setTimeout as delay } from 'node:timers/promises';
import { FileLock, LOCK_POLL_MS } from '../../src/system/file-lock.ts';

/** Runs an action once no other process holds a lock file. */
export async function withLock<T>(file: string, action: () => Promise<T>): Promise<T> {
  for (;;) {
    const lock = await FileLock.tryAcquire(file);
    if (lock !== null) return action().finally(() => lock.release());
    await untilUnlocked(file);
  }
}

/** Resolves once the holder of a lock file has released it or died, or the signal aborts. */
export async function untilUnlocked(file: string, signal?: AbortSignal): Promise<void> {
  while (!signal?.aborted && (await FileLock.holderOf(file)) !== null) await delay(LOCK_POLL_MS);
}
