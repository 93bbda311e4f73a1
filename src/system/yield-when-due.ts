import { setImmediate } from 'node:timers/promises';

/** Work may keep the event loop waiting for this long. Yielding after each small update would cost more than applying it. */
const SLICE_MS = 10;

let dueMs = 0;

/** Lets pending I/O and timers run, unless they have done so recently. */
export async function yieldWhenDue(): Promise<void> {
  if (performance.now() < dueMs) return;
  await setImmediate();
  dueMs = performance.now() + SLICE_MS;
}
