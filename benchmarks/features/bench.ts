import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import type { Datasets } from '../benchmark.ts';
import { jsonLines } from '../commands.ts';

/** A measurement counts its best of this many runs, or of fewer once they have taken `ENOUGH_SECONDS`. */
const MAX_RUNS = 3;
const ENOUGH_SECONDS = 4;
export const MURMUR = [process.execPath, resolve('dist/bin/murmur.js')];
export const SCRIPTS = resolve('python/benchmarks/features');

export interface Timing {
  readonly seconds: number;
}

export interface Rival extends Timing {
  readonly name: string;
  /** The part of a Python program's time that comes before its work. */
  readonly importSeconds?: number;
}

export interface Row extends Timing {
  readonly feature: string;
  readonly input: string;
  /** Omitted if no other tool does the same job. */
  readonly rival?: Rival;
}

export interface Outcome extends Timing {
  readonly stdout: string;
}

/** Runs and times programs in a working folder. The time of a program leaves out the start of its bare interpreter. */
export class Bench {
  readonly folder: string;
  readonly python: string;
  readonly datasets: Datasets;
  #startSeconds = { node: 0, python: 0 };

  private constructor(folder: string, python: string, datasets: Datasets) {
    this.folder = folder;
    this.python = python;
    this.datasets = datasets;
  }

  static async open(folder: string, python: string, datasets: Datasets): Promise<Bench> {
    const bench = new Bench(folder, python, datasets);
    bench.#startSeconds = {
      node: (await bench.best([process.execPath, '--eval', ''])).seconds,
      python: (await bench.best([python, '-c', ''])).seconds,
    };
    return bench;
  }

  path(name: string): string {
    return join(this.folder, name);
  }

  /** The variables of all programs. */
  get environment(): NodeJS.ProcessEnv {
    return { ...process.env, PYTHONPATH: resolve('python/src'), XDG_CONFIG_HOME: this.path('config') };
  }

  /** Runs a program once. Throws if it fails. */
  async run([program, ...args]: readonly string[], variables: NodeJS.ProcessEnv = {}): Promise<Outcome> {
    const startMs = performance.now();
    const env = { ...this.environment, ...variables };
    const child = spawn(program!, args, { cwd: this.folder, env, stdio: ['ignore', 'pipe', 'pipe'] });
    const [stdout, stderr, [status]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')]);
    if (status !== 0) throw new Error(`${[program, ...args].join(' ')} exited with ${status}:\n${stdout}${stderr}`);
    return { seconds: (performance.now() - startMs) / 1000, stdout };
  }

  /** Returns the fastest of several runs of a program. */
  async best(command: readonly string[], variables?: NodeJS.ProcessEnv): Promise<Outcome> {
    const runs: Outcome[] = [];
    while (runs.length < MAX_RUNS && runs.reduce((sum, { seconds }) => sum + seconds, 0) < ENOUGH_SECONDS)
      runs.push(await this.run(command, variables));
    return runs.reduce((best, run) => (run.seconds < best.seconds ? run : best));
  }

  withoutNodeStart({ seconds }: Timing): Timing {
    return { seconds: seconds - this.#startSeconds.node };
  }

  /** Times a command that can be repeated. */
  async murmur(args: readonly string[], variables?: NodeJS.ProcessEnv): Promise<Timing> {
    return this.withoutNodeStart(await this.best([...MURMUR, ...args], variables));
  }

  /** Times a function of `rivals.py`. */
  async rival(name: string, ...args: readonly string[]): Promise<Rival> {
    const { seconds, stdout } = await this.best([this.python, join(SCRIPTS, 'rivals.py'), ...args]);
    const { importSeconds } = jsonLines<{ importSeconds: number }>(stdout).at(-1)!;
    return { name, seconds: seconds - this.#startSeconds.python, importSeconds };
  }

  /** Has `inputs.py` write a file or folder, unless it exists. Its name says what it holds. */
  async input(name: string): Promise<string> {
    if (!existsSync(this.path(name))) await this.run([this.python, join(SCRIPTS, 'inputs.py'), name]);
    return name;
  }

  get text(): string {
    if (this.datasets.text === undefined) throw new Error('this benchmark needs --text');
    return resolve(this.datasets.text);
  }
}
