import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { backUpFile, hashOf, hashOfFile } from '../../src/system/backup.ts';
import { type FileContent, requireReplaceable, saveFiles, writeFailure } from '../../src/system/save-files.ts';
import { START_FILE } from '../../trainer/resolver/manifest.ts';

const OUT = '--out';

/**
 * Writes the initial weights into a manifest's folder and returns the file name. If the default name is taken by other
 * weights, a hash is added to it. Throws CONFIG_INVALID.
 */
export async function writeInitialWeights(folder: string, content: Uint8Array): Promise<string> {
  const [usual, hash] = [join(folder, START_FILE), hashOf(content)];
  requireReplaceable(usual, { field: OUT });
  const name = !existsSync(usual) || hashOfFile(usual) === hash ? START_FILE : `start-${hash}.mur`;
  await writeFileAt(join(folder, name), content);
  return name;
}

/**
 * Backs up a file that is about to be overwritten with different content, because running peers may still need it.
 * Returns the backup's path, or null if none was needed. Throws CONFIG_INVALID.
 */
export async function backUpIfChanged(path: string, content: Uint8Array): Promise<string | null> {
  requireReplaceable(path, { field: OUT });
  try {
    return existsSync(path) ? backUpFile(path, hashOf(content)) : null;
  } catch (error) {
    throw writeFailure(error, path, OUT);
  }
}

/** Writes an output file atomically. Returns the backup of a different file that was there, or null. Throws CONFIG_INVALID. */
export function writeFileAt(path: string, content: FileContent): Promise<string | null> {
  return saveFiles([[path, content]], { field: OUT });
}
