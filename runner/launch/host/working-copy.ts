import {
  chmodSync,
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, join, relative } from 'node:path';
import { namesIn } from '../../local/file-stamps.ts';
import { unpackArchive } from './archive.ts';
import { FILES } from './protocol.ts';

const COARSEST_TIMESTAMP_MS = 2_000;

/** Whether a folder holds installed packages, which work only on their own machine. */
export function isEnvironment(folder: string): boolean {
  return (
    basename(folder) === 'node_modules' || ['pyvenv.cfg', 'conda-meta'].some((name) => existsSync(join(folder, name)))
  );
}

/**
 * Unpacks the launcher's working folder in place of an earlier copy, and links the environments of the host's own. What a
 * run has saved there stays. Returns the names of those files that the archive has too.
 */
export function unpackWorkingCopy(workdir: string | null): string[] {
  // A restarted agent finds the copy of the first one.
  if (!existsSync(FILES.copy)) return [];
  const saved = new Set(savedFiles());
  writeJson(FILES.kept, [...saved]);
  for (const path of Object.keys(copiedTimes())) {
    if (!saved.has(path) && lstatSync(path, { throwIfNoEntry: false })?.isFile()) rmSync(path);
  }
  const conflicts: string[] = [];
  const keeps = (path: string) => saved.has(path) && conflicts.push(relative(FILES.work, path)) > 0;
  const copied = unpackArchive(FILES.copy, FILES.work, keeps);
  for (const path of workdir === null ? [] : namesIn(workdir).map((name) => join(workdir, name))) {
    const link = join(FILES.work, basename(path));
    if (isEnvironment(path) && !lstatSync(link, { throwIfNoEntry: false })) symlinkSync(path, link);
  }
  writeJson(FILES.copied, Object.fromEntries(copied.map((path) => [path, lstatSync(path).ctimeMs])));
  touchAfterCopy(saved);
  for (const file of [FILES.kept, FILES.copy]) rmSync(file);
  return conflicts;
}

/** The launcher takes the files that have changed after `FILES.copied` for the results. */
function touchAfterCopy(paths: Iterable<string>): void {
  const markedAtMs = lstatSync(FILES.copied).mtimeMs;
  const deadlineMs = performance.now() + COARSEST_TIMESTAMP_MS;
  for (const path of paths) {
    do chmodSync(path, lstatSync(path).mode);
    while (lstatSync(path).ctimeMs <= markedAtMs && performance.now() < deadlineMs);
  }
}

/** Returns the files that have been created or changed in the copy. */
export function savedFiles(): string[] {
  // An unpacking that was cut short has changed other files too.
  if (existsSync(FILES.kept)) return JSON.parse(readFileSync(FILES.kept, 'utf8')).filter(existsSync);
  const copied = copiedTimes();
  const filesIn = (folder: string): string[] =>
    readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
      const path = join(folder, entry.name);
      if (entry.isDirectory()) return entry.name === '__pycache__' || isEnvironment(path) ? [] : filesIn(path);
      return entry.isFile() && lstatSync(path).ctimeMs !== copied[path] ? path : [];
    });
  return existsSync(FILES.work) ? filesIn(FILES.work) : [];
}

function writeJson(file: string, value: unknown): void {
  writeFileSync(FILES.draft, JSON.stringify(value));
  renameSync(FILES.draft, file);
}

function copiedTimes(): Record<string, number> {
  return existsSync(FILES.copied) ? JSON.parse(readFileSync(FILES.copied, 'utf8')) : {};
}
