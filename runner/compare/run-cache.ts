import { createHash } from 'node:crypto';
import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { canonicalJson } from '../../src/config/run-identity.ts';
import { saveFiles } from '../../src/system/save-files.ts';
import { BUILD } from '../../src/version.ts';
import { jsonIn } from '../results/logs/read-log.ts';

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

/** Finds finished runs among the subfolders of a folder, so that a comparison resumes. */
export class RunCache<T extends object> {
  readonly #folder: string;
  readonly #schema: z.ZodType<T>;
  readonly #isFresh: boolean;

  /** @param isFresh Whether to forget each run that is asked for, instead of returning it. */
  constructor(folder: string, schema: z.ZodType<T>, isFresh = false) {
    this.#folder = folder;
    this.#schema = schema;
    this.#isFresh = isFresh;
  }

  async find(key: string): Promise<{ folder: string; record: T } | null> {
    const keySchema = z.object({ setting: z.literal(key) });
    for (const name of await readdir(this.#folder).catch(() => [])) {
      const folder = join(this.#folder, name);
      const json = jsonIn(await readFile(join(folder, RECORD_FILE), 'utf8').catch(() => ''));
      const record = keySchema.safeParse(json).success ? this.#schema.safeParse(json).data : undefined;
      if (record === undefined) continue;
      if (!this.#isFresh) return { folder, record };
      await rm(join(folder, RECORD_FILE), { force: true });
    }
    return null;
  }

  async save(key: string, folder: string, record: T): Promise<void> {
    const content = Buffer.from(JSON.stringify({ ...record, setting: key }));
    await saveFiles([[join(folder, RECORD_FILE), content]], { field: '--out', isOwn: true });
  }
}
