import type { MemoryUse } from '../events/events.ts';

/** Returns the process's memory use. Worker heaps count only toward `rssBytes`, as older Node cannot report them. */
export function memoryOfProcess(): MemoryUse {
  const { rss, heapUsed, external } = process.memoryUsage();
  return { rssBytes: rss, heapUsedBytes: heapUsed, externalBytes: external };
}
