import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

const POLL_INTERVAL_MS = 200;

/** Runs an action once no other process of this machine holds the folder's lock. */
export async function withFolderLock<T>(folder: string, action: () => Promise<T>, name = '.lock'): Promise<T> {
  const file = join(folder, name);
  const acquire = () =>
    writeFile(file, `${process.pid}`, { flag: 'wx' }).then(
      () => true,
      (error) => error.code !== 'EEXIST' && Promise.reject(error),
    );
  while (!(await acquire())) {
    await delay(POLL_INTERVAL_MS);
    const holder = await readFile(file, 'utf8').catch(() => null);
    if (holder !== null && !isOtherProcess(Number(holder))) await rm(file, { force: true });
  }
  return action().finally(() => rm(file, { force: true }));
}

export function isOtherProcess(pid: number): boolean {
  try {
    return pid > 0 && pid !== process.pid && process.kill(pid, 0);
  } catch {
    return false;
  }
}
