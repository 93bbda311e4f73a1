import { mkdir, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { configError, type MurmurError } from '../../src/support/errors.ts';
import { LineFile } from './line-file.ts';

/** Disk space reserved for the summary and report until the log is closed, in case the log fills the disk. */
const SPARE_BYTES = 1 << 20;
const SPARE_FILE = '.spare';
/** Keeps a folder's name well within the limits of file systems. */
const MAX_NAME_LENGTH = 64;

/**
 * A run's results folder: `manifest.json`, `inputs.json`, `events.jsonl`, `summary.json`, `report.html`, TensorBoard curves, and the
 * model files in `replicas/`. A simulated run adds `simulation.json`, each peer's shared sum in `replicas/`, and
 * optionally `trace.txt`.
 */
export class RunFolder {
  readonly path: string;
  readonly #events: LineFile;
  #trace: LineFile | null = null;
  /** Called on the first failed log write, so that the user can free up space while the run continues. */
  onWriteError: (error: MurmurError) => void = () => {};
  #hasTrouble = false;
  /** The first error that left a file missing or incomplete, or null. */
  missing: MurmurError | null = null;

  private constructor(path: string) {
    this.path = path;
    this.#events = this.#lines('events.jsonl');
  }

  /** Creates `<parent>/<name>`, or the first free one of `<name>-2`, `<name>-3` and so on. Throws CONFIG_INVALID. */
  static async create(parent: string, name: string): Promise<RunFolder> {
    const path = await createFreshFolder(parent, name);
    await writeFile(join(path, SPARE_FILE), new Uint8Array(SPARE_BYTES)).catch(async (error) => {
      await rm(path, { recursive: true });
      throw unwritableFolder(parent, error);
    });
    return new RunFolder(path);
  }

  /** Opens the folder of an earlier run. */
  static open(path: string): RunFolder {
    return new RunFolder(path);
  }

  /** Writes a value as indented JSON. */
  writeJson(name: string, value: unknown): Promise<string> {
    return this.write(name, `${JSON.stringify(value, null, 2)}\n`);
  }

  file(name: string): string {
    return join(this.path, name);
  }

  /** Appends one event as a line. */
  log(event: object): void {
    this.#events.append(JSON.stringify(event));
  }

  /** Writes a file atomically and returns its path. `name` may include a subfolder. Throws CONFIG_INVALID. */
  async write(name: string, content: string | Uint8Array): Promise<string> {
    const file = this.file(name);
    const draft = `${file}.part`;
    try {
      await mkdir(dirname(file), { recursive: true });
      await writeFile(draft, content);
      await rename(draft, file);
      return file;
    } catch (error) {
      await rm(draft, { force: true });
      throw this.#unwritten(`cannot write ${file} (${(error as NodeJS.ErrnoException).code})`);
    }
  }

  /** Like `write`, but records a failure in `missing` instead of throwing, so that other results are still saved. */
  async tryWrite(name: string, content: string | Uint8Array): Promise<string> {
    await this.write(name, content).catch((error: MurmurError) => {
      this.missing ??= error;
    });
    return this.file(name);
  }

  /** Records that a file in this folder could not be written. */
  lacks(problem: string): void {
    this.missing ??= this.#unwritten(problem);
  }

  /** Appends one line to `trace.txt`. */
  trace(line: string): void {
    this.#trace ??= this.#lines('trace.txt');
    this.#trace.append(line);
  }

  /** Closes the logs and releases the reserved space. */
  async close(): Promise<void> {
    for (const log of [this.#events, this.#trace]) {
      const error = await log?.close();
      if (error) this.lacks(`${log!.path} is incomplete (${error.code})`);
    }
    await rm(this.file(SPARE_FILE), { force: true });
  }

  #lines(name: string): LineFile {
    return new LineFile(this.file(name), ({ code }) => {
      if (!this.#hasTrouble) this.onWriteError(this.#unwritten(`cannot write ${this.file(name)} (${code})`));
      this.#hasTrouble = true;
    });
  }

  #unwritten(problem: string): MurmurError {
    const hint = `free up disk space in ${this.path}, or choose another folder`;
    return configError('--out', problem, hint);
  }
}

/** Returns the folder name for a run that started at the given time. */
export function folderName({ name }: { readonly name: string }, startedAtMs: number): string {
  return `${name}-${new Date(startedAtMs).toISOString().slice(0, 19).replaceAll(':', '-')}`;
}

/** Like `folderName`, for a name that may contain any characters. */
export function safeFolderName(name: string, startedAtMs: number): string {
  return folderName({ name: safeName(name) }, startedAtMs);
}

export function safeName(name: string): string {
  return name.replace(/[^\w-]+/g, '_').slice(0, MAX_NAME_LENGTH);
}

/** See `RunFolder.create`. */
export function createFreshFolder(parent: string, name: string): Promise<string> {
  return mkdir(parent, { recursive: true })
    .then(() => freshFolder(parent, name))
    .catch((error) => Promise.reject(unwritableFolder(parent, error)));
}

export function unwritableFolder(parent: string, { code }: NodeJS.ErrnoException): MurmurError {
  const problem = `cannot create a folder in ${parent} (${code})`;
  const hint = 'choose a writable folder with free disk space';
  return configError('--out', problem, hint);
}

async function freshFolder(parent: string, name: string): Promise<string> {
  for (let count = 1; ; count++) {
    const path = join(parent, count === 1 ? name : `${name}-${count}`);
    try {
      await mkdir(path);
      return path;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    }
  }
}
