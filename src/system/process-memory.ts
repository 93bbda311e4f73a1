/** The memory use of a process: the resident size of all threads, and the V8 memory of the network thread. */
export interface MemoryUse {
  readonly rssBytes: number;
  readonly heapUsedBytes: number;
  /** Buffers outside the V8 heap, including the frames in the update log. */
  readonly externalBytes: number;
}

/** Returns the process's memory use. Worker heaps count only toward `rssBytes`. */
export function memoryOfProcess(): MemoryUse {
  const { rss, heapUsed, external } = process.memoryUsage();
  return { rssBytes: rss, heapUsedBytes: heapUsed, externalBytes: external };
}
