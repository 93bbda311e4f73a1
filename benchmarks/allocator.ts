/** Keeps freed memory in the process. Otherwise, a step on a CPU spends much of its time on page faults. */
export const ALLOCATOR_SETTINGS = {
  THP_MEM_ALLOC_ENABLE: '1',
  MALLOC_TOP_PAD_: '268435456',
  MALLOC_TRIM_THRESHOLD_: '4000000000',
  MALLOC_MMAP_MAX_: '0',
};
