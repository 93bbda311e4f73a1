/** A figure of the manual: commands that anybody can run, and how their last lines are told. */
export interface Benchmark {
  /** Of the block that it fills. */
  readonly name: string;
  /** That has the block; left out, `USUAL_PAGE`. */
  readonly page?: string;
  /** On two cores. */
  readonly minutes: number;
  /** After `murmur`; DIR, CIFAR and TEXT stand for folders with MNIST, CIFAR-10 and Tiny Shakespeare. */
  readonly commands: readonly string[];
  /** @param folder where the commands have put what they left */
  tell(results: readonly unknown[], folder: string): Promise<string>;
}

export const USUAL_PAGE = 'docs/benchmarks.md';

/** A command's words with folders in the place of what stands for them. Without a folder, peers fetch the data themselves. */
export function argumentsOf(command: string, folders: Readonly<Record<string, string | undefined>>): string[] {
  return command
    .replace(/ --set data\.path=(\w+)/, (given, name) => (folders[name] === undefined ? '' : given))
    .split(/[\s\\]+/)
    .map((word) => word.replace(/(?<=^data\.path=)\w+/, (name) => folders[name]!));
}
