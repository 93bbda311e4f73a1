/** Decides which files of a remote folder are results, and where they belong on the launcher. */
import { join } from 'node:path';
import { DRAFT_PREFIX } from '../../src/system/disk.ts';
import { FILES, isRelativePath } from './host/protocol.ts';

/** The launcher's files besides `FILES`. The folders of launches by version 0.2 have `latest`. */
const OWN_FILE = /^([\da-f]{12}\.journal|events-\d+\.jsonl|latest|launch-[\da-f]{12}\/.*)$/;
/** What a program can create again. */
const CACHE = /(^|\/)(__pycache__|node_modules)\//;
const ENVIRONMENT = /^(.*\/)(pyvenv\.cfg|conda-meta\/history)$/;

export function isModel(path: string): boolean {
  return new RegExp(`^${FILES.models}/\\d+\\.mur$`).test(path);
}

/** Returns all listed files but the launcher's own, caches and environments. Throws if a path leaves the folder. */
export function resultsAmong(listed: readonly string[], uploaded: readonly string[]): string[] {
  const own = new Set<string>([...Object.values(FILES), ...uploaded]);
  const environments = listed.flatMap((path) => ENVIRONMENT.exec(path)?.[1] ?? []);
  const results = listed.filter(
    (path) =>
      !own.has(path) &&
      !OWN_FILE.test(path) &&
      !CACHE.test(path) &&
      !path.startsWith(`${FILES.models}/${DRAFT_PREFIX}`) &&
      !environments.some((folder) => path.startsWith(folder)),
  );
  const invalid = results.find((path) => !isRelativePath(path));
  if (invalid !== undefined) throw new Error(`cannot fetch a file named ${JSON.stringify(invalid)}`);
  return results;
}

/**
 * Returns the local path of a result.
 *
 * @param saved The folder for the files of the working copy. Those that a script has saved above it go beside that.
 */
export function localPathOf(path: string, runFolder: string, saved: string): string {
  if (isModel(path)) return join(runFolder, path);
  return path.startsWith(`${FILES.work}/`) ? join(saved, path.slice(FILES.work.length)) : join(`${saved}-parent`, path);
}
