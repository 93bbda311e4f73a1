import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { dirname, join, parse } from 'node:path';
import { START_FILE } from '../../scenarios/resolution/manifest.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import { nodeDisk } from '../../src/system/disk.ts';

/** The number of hex digits of a hash in a file name, enough to avoid collisions within a folder. */
const HASH_DIGITS = 12;

/**
 * Writes the initial weights into a manifest's folder and returns the file name. If the default name is taken by other
 * weights, a hash is added to it. Throws CONFIG_INVALID.
 */
export async function writeInitialWeights(folder: string, content: Uint8Array): Promise<string> {
  const there = await contentOf(join(folder, START_FILE));
  const name = there === null || there.equals(content) ? START_FILE : `start-${hashOf(content)}.mur`;
  await writeFileAt(join(folder, name), content);
  return name;
}

/**
 * Backs up a file that is about to be overwritten with different content, because running peers may still need it.
 * Returns the backup's path, or null if none was needed.
 */
export async function backUpIfChanged(path: string, content: Uint8Array): Promise<string | null> {
  const there = await contentOf(path);
  if (there === null || there.equals(content)) return null;
  const { name, ext } = parse(path);
  const kept = join(dirname(path), `${name}-${hashOf(there)}${ext}`);
  await writeFileAt(kept, there);
  return kept;
}

function hashOf(content: Uint8Array): string {
  return createHash('sha256').update(content).digest('hex').slice(0, HASH_DIGITS);
}

/**
 * Returns null if the file does not exist. Throws CONFIG_INVALID if it is unreadable, because it could not be backed
 * up.
 */
async function contentOf(path: string): Promise<Buffer | null> {
  try {
    return await readFile(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EACCES') return null;
    const problem = `${path} exists but cannot be read`;
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--out', problem, hint: 'choose another output path' });
  }
}

/** Writes an output file atomically. Throws CONFIG_INVALID, attributed to `flag`. */
export async function writeFileAt(
  path: string,
  content: Uint8Array | AsyncIterable<Uint8Array>,
  { flag = '--out', mode }: { readonly flag?: string; readonly mode?: number } = {},
): Promise<void> {
  try {
    await nodeDisk.replace(path, content, mode);
  } catch (error) {
    if (!isFailure(error, 'DATA_MISSING')) throw error;
    // The disk's own error message refers to a data set, which would mislead here.
    const { failure } = error;
    const hint = 'hint' in failure ? failure.hint : '';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: flag, problem: `cannot write ${path}`, hint });
  }
}
