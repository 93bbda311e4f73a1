import { createHash } from 'node:crypto';
import { createReadStream, readFileSync } from 'node:fs';
import { mkdir, mkdtempDisposable, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import * as z from 'zod';
import type { BackendName } from '../../src/config/backends.ts';
import { configError } from '../../src/support/errors.ts';
import { tryOrNull } from '../../src/support/try-or-null.ts';
import type { Clock } from '../../src/system/clock.ts';
import { runTool } from './tool.ts';

const RECORD = 'installation.json';
const DRAFT_PREFIX = '.draft-';
/** A setup takes minutes, so a temporary folder this old was left by a killed process. */
const ABANDONED_MS = 24 * 3_600_000;
const npm = { command: 'npm', hint: 'add npm, which comes with Node.js, to PATH' };

export interface Installation {
  readonly root: string;
  /** The path relative to `root`. */
  readonly folder: string;
  /** The package versions and wheel names that the installation is built from. */
  readonly parts: readonly string[];
}

/**
 * Creates an installation unless an intact one exists. `fill` populates a temporary folder and returns the files to
 * checksum. The folder is moved into place at the end, so an existing installation keeps working meanwhile.
 */
export async function install(
  { clock, print }: { readonly clock: Pick<Clock, 'nowMs'>; readonly print: (line: string) => void },
  { root, folder, parts }: Installation,
  fill: (draft: string) => Promise<readonly string[]>,
): Promise<void> {
  const place = join(root, folder);
  if (!(await isInstalled(place, parts))) {
    await makeFolder(root);
    await removeAbandoned(root, clock.nowMs() - ABANDONED_MS);
    await using draft = await mkdtempDisposable(join(root, DRAFT_PREFIX));
    await recordInstallation(draft.path, parts, await fill(draft.path));
    await rm(place, { recursive: true, force: true });
    await rename(draft.path, place);
  }
  print(`installed in ${place}`);
}

/** Installs npm packages without running their scripts, one of which downloads from a host that may be unreachable. */
export async function installPackages(
  backend: BackendName,
  packages: Readonly<Record<string, string>>,
  folder: string,
  signal: AbortSignal,
): Promise<void> {
  await writeFile(join(folder, 'package.json'), JSON.stringify({ private: true, dependencies: packages }));
  const quietly = ['--ignore-scripts', '--no-audit', '--no-fund', '--no-update-notifier', '--loglevel=error'];
  await runTool({ ...npm, backend }, ['install', '--location=project', ...quietly], folder, signal);
}

async function makeFolder(root: string): Promise<void> {
  await mkdir(root, { recursive: true }).catch((error: NodeJS.ErrnoException) => {
    const problem = `cannot create the folder ${root} (${error.code})`;
    const hint = 'set this variable to a writable folder';
    throw configError('MURMUR_TENSORFLOW', problem, hint);
  });
}

async function removeAbandoned(root: string, beforeMs: number): Promise<void> {
  for (const name of await readdir(root)) {
    const path = join(root, name);
    if (!name.startsWith(DRAFT_PREFIX) || (await stat(path)).mtimeMs >= beforeMs) continue;
    await rm(path, { recursive: true, force: true });
  }
}

const recordSchema = z.strictObject({
  /** The package versions and wheel names that the installation was built from. */
  parts: z.array(z.string()),
  /** The SHA-256 hash of each file, by its path in the folder. */
  files: z.record(z.string(), z.string()),
});

/**
 * Records an installation's parts and file checksums. Call it last, so that only complete installations have a record.
 */
export async function recordInstallation(folder: string, parts: readonly string[], files: readonly string[]) {
  const sums: Record<string, string> = {};
  for (const file of files) sums[file] = await sha256OfFile(join(folder, file));
  await writeFile(join(folder, RECORD), JSON.stringify({ parts, files: sums }));
}

/** Whether a folder was built from these parts and its files still match their checksums. */
export async function isInstalled(folder: string, parts: readonly string[]): Promise<boolean> {
  const record = tryOrNull(() => recordSchema.parse(JSON.parse(readFileSync(join(folder, RECORD), 'utf8'))));
  if (record === null || record.parts.join() !== parts.join()) return false;
  for (const [file, sum] of Object.entries(record.files)) {
    if ((await sha256OfFile(join(folder, file)).catch(() => null)) !== sum) return false;
  }
  return true;
}

/** Returns a file's SHA-256 hash in hexadecimal. */
export async function sha256OfFile(path: string): Promise<string> {
  const hash = createHash('sha256');
  await pipeline(createReadStream(path), hash);
  return hash.digest('hex');
}
