import { mkdir, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Manifest } from '../../src/manifest.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { LineFile } from './line-file.ts';

/** Room for summary and report, held until the log has ended: that may fill a disk, and they matter more. */
const SPARE_BYTES = 1 << 20;
const SPARE_FILE = '.spare';

/**
 * What a run leaves on disk: `manifest.json`, `events.jsonl`, `summary.json`, `report.html`, curves for TensorBoard, and the files that its peers
 * ship in `replicas/`; of a simulated one also `simulation.json`, every S in `replicas/`, and `trace.txt` where it is asked for.
 */
export class RunFolder {
  readonly path: string;
  readonly #events: LineFile;
  #trace: LineFile | null = null;
  /** What cannot be written, the first time; room may be made while the run goes on. */
  onTrouble: (error: MurmurError) => void = () => {};
  #hasTrouble = false;
  /** Why something is missing from the folder in the end; null where nothing is. */
  missing: MurmurError | null = null;

  private constructor(path: string) {
    this.path = path;
    this.#events = this.#lines('events.jsonl');
  }

  /** Makes `<parent>/<name>`, or the first free `<name>-2`, `<name>-3`... Throws `CONFIG_INVALID` where it cannot. */
  static async create(parent: string, name: string): Promise<RunFolder> {
    try {
      await mkdir(parent, { recursive: true });
      const path = await freshFolder(parent, name);
      await writeFile(join(path, SPARE_FILE), new Uint8Array(SPARE_BYTES)).catch(async (error) => {
        await rm(path, { recursive: true });
        throw error;
      });
      return new RunFolder(path);
    } catch (error) {
      const problem = `cannot make a folder in ${parent} (${(error as NodeJS.ErrnoException).code})`;
      throw new MurmurError({
        code: 'CONFIG_INVALID',
        field: '--out',
        problem,
        hint: 'give a folder to write to, with room',
      });
    }
  }

  /** A value as people read it, too. */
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

  /** Writes a file whole or not at all; its name may begin with a folder's. Throws CONFIG_INVALID. */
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

  /** Writes a file as far as the disk takes it: what else there is counts all the same. */
  async keep(name: string, content: string | Uint8Array): Promise<string> {
    await this.write(name, content).catch((error: MurmurError) => {
      this.missing ??= error;
    });
    return this.file(name);
  }

  /** Somebody else could not write what belongs here. */
  lacks(problem: string): void {
    this.missing ??= this.#unwritten(problem);
  }

  /** Appends one line to `trace.txt`. */
  trace(line: string): void {
    this.#trace ??= this.#lines('trace.txt');
    this.#trace.append(line);
  }

  /** Ends the logs. */
  async close(): Promise<void> {
    for (const log of [this.#events, this.#trace]) {
      const error = await log?.close();
      if (error) this.lacks(`${log!.path} is not whole (${error.code})`);
    }
    await rm(this.file(SPARE_FILE), { force: true });
  }

  #lines(name: string): LineFile {
    return new LineFile(this.file(name), ({ code }) => {
      if (!this.#hasTrouble) this.onTrouble(this.#unwritten(`cannot write ${this.file(name)} (${code})`));
      this.#hasTrouble = true;
    });
  }

  #unwritten(problem: string): MurmurError {
    const hint = `make room in ${this.path}, or give another folder`;
    return new MurmurError({ code: 'CONFIG_INVALID', field: '--out', problem, hint });
  }
}

/** What a run's folder is called that began at this time. */
export function folderName({ name }: Manifest, startedAtMs: number): string {
  return `${name}-${new Date(startedAtMs).toISOString().slice(0, 19).replaceAll(':', '-')}`;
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
