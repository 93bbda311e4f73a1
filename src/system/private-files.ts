/** Files and folders that only their owner can read. */
import { chmod, mkdir, readdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Disk } from './disk.ts';

export const PRIVATE_FILE_MODE = 0o600;
export const PRIVATE_FOLDER_MODE = 0o700;

/** Returns a disk whose files are private from the moment they are created. */
export function privateDisk(disk: Disk): Disk {
  return { ...disk, replace: (path, content) => disk.replace(path, content, PRIVATE_FILE_MODE) };
}

/**
 * Creates a private folder, or makes an empty one private. A folder with files keeps its mode, because other users may
 * depend on it, as on /tmp. Throws the system's error.
 */
export async function makePrivateFolder(folder: string): Promise<void> {
  await mkdir(dirname(folder), { recursive: true });
  await mkdir(folder, { recursive: true, mode: PRIVATE_FOLDER_MODE });
  if ((await readdir(folder)).length === 0) await restrict(folder, PRIVATE_FOLDER_MODE);
}

/** Sets a mode, except on what this user cannot change: another user's volume, or one that is read-only or has no modes. */
export async function restrict(path: string, mode: number): Promise<void> {
  await chmod(path, mode).catch((error: NodeJS.ErrnoException) => {
    if (!['EPERM', 'EROFS', 'ENOTSUP', 'ENOSYS'].includes(error.code!)) throw error;
  });
}
