export const FINETUNE_SCRIPT = 'python/benchmarks/finetune.py';

/** Keeps freed memory in the process. Otherwise, a step on a CPU spends much of its time on page faults. */
export const ALLOCATOR_SETTINGS = {
  THP_MEM_ALLOC_ENABLE: '1',
  MALLOC_TOP_PAD_: '268435456',
  MALLOC_TRIM_THRESHOLD_: '4000000000',
  MALLOC_MMAP_MAX_: '0',
};

/** The line that each process of the script prints. The references do not report traffic. */
export interface FinetuneResult {
  readonly parameters: number;
  readonly steps: number;
  readonly seconds: number;
  readonly compute_seconds: number;
  readonly bytes_sent?: number;
  /** A hash of the trained weights. */
  readonly weights: string;
  /** Only the first shard reports the validation loss. */
  readonly loss?: number;
  /** Pairs of a step and the validation loss after it. */
  readonly curve?: readonly (readonly [number, number])[];
}
