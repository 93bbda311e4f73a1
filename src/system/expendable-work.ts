import { channel } from 'node:diagnostics_channel';
import { setImmediate } from 'node:timers/promises';

const changes = channel('murmuration:expendable-work');
let running = 0;

/**
 * Runs long work that cannot stop in order, at a time when the process has nothing to save. A command lets SIGTERM and
 * Ctrl-C end it at once meanwhile, because its handlers would have to wait for the work.
 */
export async function runExpendable<T>(work: () => Promise<T>): Promise<T> {
  // A signal that is pending would be lost with its handler.
  await setImmediate();
  if (running++ === 0) changes.publish(true);
  try {
    return await work();
  } finally {
    if (--running === 0) changes.publish(false);
  }
}

/** Calls `listener` when such work begins, and when none is left. */
export function onExpendableWork(listener: (isRunning: boolean) => void): Disposable {
  const take = (message: unknown) => listener(message as boolean);
  changes.subscribe(take);
  return { [Symbol.dispose]: () => changes.unsubscribe(take) };
}
