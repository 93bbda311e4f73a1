/** A measurement in the manual: the commands to run, and how to format their results. */
export interface Benchmark {
  /** The name of the marked block that receives the results. */
  readonly name: string;
  /** The page that contains the block. Defaults to `MAIN_PAGE`. */
  readonly page?: string;
  /** Approximate duration on two cores. */
  readonly minutes: number;
  /** Arguments of `murmur`. DIR, CIFAR and TEXT are placeholders for MNIST, CIFAR-10 and Tiny Shakespeare. */
  readonly commands: readonly string[];
  /** Formats the commands' JSON results as Markdown. `folder` is their output directory. */
  format(results: readonly unknown[], folder: string): Promise<string>;
}

export const MAIN_PAGE = 'docs/benchmarks.md';
export const TABLES_PAGE = 'docs/benchmark-tables.md';

/** Splits a command into arguments and fills in its data folder. Without a folder, the peers download the data. */
export function argumentsOf(command: string, folders: Readonly<Record<string, string | undefined>>): string[] {
  return command
    .replace(/ --set data\.path=(\w+)/, (given, name) => (folders[name] === undefined ? '' : given))
    .split(/[\s\\]+/)
    .map((word) => word.replace(/(?<=^data\.path=)\w+/, (name) => folders[name]!));
}
