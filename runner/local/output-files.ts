import { existsSync } from 'node:fs';
import { backUpFile, hashOf } from '../../src/system/backup.ts';
import { type FileContent, requireReplaceable, saveFiles, writeFailure } from '../../src/system/save-files.ts';

const OUT = '--out';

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
