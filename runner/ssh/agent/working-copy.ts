import { existsSync, lstatSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { namesIn } from '../../local/file-stamps.ts';
import { unpackArchive } from './archive.ts';
import { FILES } from './protocol.ts';

/** The time at which each file was unpacked. */
const COPIED_FILE = 'copied.json';

/** Whether a folder holds installed packages, which work only on their own machine. */
export function isEnvironment(folder: string): boolean {
  return (
    basename(folder) === 'node_modules' || ['pyvenv.cfg', 'conda-meta'].some((name) => existsSync(join(folder, name)))
  );
}

/** Unpacks the launcher's working folder, and links the environments of the host's own. What a run has saved there stays. */
export function unpackWorkingCopy(workdir: string | null): string {
  const saved = new Set(savedFiles());
  const copied = unpackArchive(FILES.copy, FILES.work, (path) => saved.has(path));
  writeFileSync(
    COPIED_FILE,
    JSON.stringify({ ...copiedTimes(), ...Object.fromEntries(copied.map((path) => [path, lstatSync(path).ctimeMs])) }),
  );
  for (const path of workdir === null ? [] : namesIn(workdir).map((name) => join(workdir, name))) {
    const link = join(FILES.work, basename(path));
    if (isEnvironment(path) && !lstatSync(link, { throwIfNoEntry: false })) symlinkSync(path, link);
  }
  return resolve(FILES.work);
}

/** Returns the files that have been created or changed in the copy. */
export function savedFiles(): string[] {
  const copied = copiedTimes();
  const filesIn = (folder: string): string[] =>
    readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
      const path = join(folder, entry.name);
      if (entry.isDirectory()) return entry.name === '__pycache__' || isEnvironment(path) ? [] : filesIn(path);
      return entry.isFile() && lstatSync(path).ctimeMs !== copied[path] ? path : [];
    });
  return existsSync(FILES.work) ? filesIn(FILES.work) : [];
}

function copiedTimes(): Record<string, number> {
  return existsSync(COPIED_FILE) ? JSON.parse(readFileSync(COPIED_FILE, 'utf8')) : {};
}
