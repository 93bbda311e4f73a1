/** The page of the manual that has the main results. */
export const MANUAL_PAGE = 'docs/reference/benchmarks.md';

/** The paths of the data sets. Peers download a data set that has no path. */
export interface Datasets {
  readonly mnist: string | undefined;
  readonly cifar: string | undefined;
  /** The Tiny Shakespeare file, which is never downloaded. */
  readonly text: string | undefined;
}

export interface BenchmarkOptions {
  readonly datasets: Datasets;
  /** The benchmark's own folder, in which it caches finished runs. */
  readonly out: string;
  /** A Python interpreter that has PyTorch, Transformers and PEFT. */
  readonly python: string;
  /** Restricts the workloads of `speed-up`. */
  readonly workloads: readonly string[] | undefined;
  /** If true, nothing is measured, and the results come from the cached runs alone. */
  readonly cachedOnly: boolean;
}

export interface Benchmark {
  readonly name: string;
  /** The page whose block with this name receives the results. Without one, they are only printed. */
  readonly page?: string;
  /** Approximate duration on two cores. */
  readonly minutes: number;
  /** Whether it runs only if it is named. */
  readonly isOptional?: boolean;
  /** Makes the runs that are not cached, and returns the results as Markdown. */
  run(options: BenchmarkOptions): Promise<string>;
}
