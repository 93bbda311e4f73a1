import { createHash } from 'node:crypto';
import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { canonicalJson } from '../../src/config/run-identity.ts';
import { FileLock } from '../../src/system/file-lock.ts';
import { saveFiles } from '../../src/system/save-files.ts';
import { BUILD } from '../../src/version.ts';
import { untilUnlocked } from '../local/locks.ts';
import { unwritableFolder } from '../local/run-folder.ts';
import { jsonIn } from '../results/logs/read-log.ts';
import { Interrupted } from './tasks.ts';

/** It marks a run's folder as finished. */
const RECORD_FILE = 'compared.json';

/** How much of a key the name of a file or folder has. */
export const KEY_CHARACTERS = 12;

/** Hashes everything that determines a run, with the build of this package. */
export function cacheKeyOf(...parts: readonly unknown[]): string {
  return createHash('sha256')
    .update(canonicalJson([BUILD, ...parts]))
    .digest('hex');
}

export interface RunCacheInit {
  /** Whether to forget each run that is asked for, and make it again. */
  readonly fresh?: boolean | undefined;
  readonly interrupt: AbortSignal;
  /** Limits how many runs this process makes at once. Waiting for another process takes no turn. */
  readonly inTurn?: (<T>(task: () => Promise<T>) => Promise<T>) | undefined;
}

export interface StoredRun<T> {
  readonly folder: string;
  readonly record: T;
}

/** One run. Each function is called while the run is locked. */
export interface WantedRun<T, Result> {
  /** Returns null if the run cannot be reused. */
  key(): string | null;
  reuse(stored: StoredRun<T>): Promise<Result>;
  /** Makes the run in a subfolder of the cache, and passes it to `save` if it may be reused. */
  make(save: (stored: StoredRun<T>) => Promise<void>): Promise<Result>;
}

/** Keeps finished runs in the subfolders of a folder, so that a comparison resumes, and several processes can share it. */
export class RunCache<T extends object> {
  readonly #folder: string;
  readonly #schema: z.ZodType<T>;
  readonly #init: RunCacheInit;

  constructor(folder: string, schema: z.ZodType<T>, init: RunCacheInit) {
    this.#folder = folder;
    this.#schema = schema;
    this.#init = init;
  }

  /**
   * Reuses or makes a run. If another process is making it, this waits until that has finished or died. Throws
   * CONFIG_INVALID, or `Interrupted` before the run's turn.
   *
   * @param name Names the run's lock file.
   */
  async findOrMake<Result>(name: string, run: WantedRun<T, Result>): Promise<Result> {
    const { interrupt, inTurn = (task) => task() } = this.#init;
    const lockFile = join(this.#folder, `${name}.lock`);
    const attempt = async () => {
      const lock = await mkdir(this.#folder, { recursive: true })
        .then(() => FileLock.tryAcquire(lockFile))
        .catch((error) => Promise.reject(unwritableFolder(this.#folder, error)));
      try {
        if (interrupt.aborted) throw new Interrupted();
        if (lock === null) return null;
        const found = await this.#find(run.key());
        return { result: await (found ? run.reuse(found) : run.make((made) => this.#save(run.key(), made))) };
      } finally {
        await lock?.release();
      }
    };
    for (;;) {
      const done = await inTurn(attempt);
      if (done !== null) return done.result;
      await untilUnlocked(lockFile, interrupt);
    }
  }

  async #find(key: string | null): Promise<StoredRun<T> | null> {
    if (key === null) return null;
    const keySchema = z.object({ setting: z.literal(key) });
    for (const name of await readdir(this.#folder)) {
      const folder = join(this.#folder, name);
      const json = jsonIn(await readFile(join(folder, RECORD_FILE), 'utf8').catch(() => ''));
      const record = keySchema.safeParse(json).success ? this.#schema.safeParse(json).data : undefined;
      if (record === undefined) continue;
      if (!this.#init.fresh) return { folder, record };
      await rm(join(folder, RECORD_FILE), { force: true });
    }
    return null;
  }

  async #save(key: string | null, { folder, record }: StoredRun<T>): Promise<void> {
    if (key === null) return;
    const content = Buffer.from(JSON.stringify({ ...record, setting: key }));
    await saveFiles([[join(folder, RECORD_FILE), content]], { field: '--out', isOwn: true });
  }
}
