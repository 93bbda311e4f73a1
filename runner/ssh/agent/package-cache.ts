import { existsSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, renameSync, rmSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { dataCacheFolder } from '../../../src/system/cache-folder.ts';
import { BUILD } from '../../../src/version.ts';
import { unpackArchive } from '../../launch/host/archive.ts';
import { which } from '../../launch/host/check-script.ts';
import { FILES, MURMUR_MODULE } from '../../launch/host/protocol.ts';

/** Returns the `murmur` module of the launcher's build, if this host has it installed or cached. */
export function findPackage(): string | undefined {
  const installed = which('murmur', '.');
  const folders = [
    ...(installed ? [resolve(realpathSync(installed), '../../..')] : []),
    cachedFolder(),
    resolve(FILES.installed),
  ];
  const folder = folders.find((each) => {
    const agent = join(each, 'dist/runner/ssh', FILES.agent);
    return existsSync(agent) && readFileSync(agent).equals(readFileSync(FILES.agent));
  });
  return folder && join(folder, MURMUR_MODULE);
}

/** Unpacks the launcher's package into the cache, or into the run's folder if the cache is not writable. */
export function installPackage(): string {
  const folder = cachedFolder();
  if (!existsSync(FILES.package)) throw new Error(`${folder} has been deleted; stop the run, and resume it`);
  let draft: string;
  try {
    mkdirSync(dirname(folder), { recursive: true });
    draft = mkdtempSync(`${folder}.`);
  } catch {
    unpackArchive(FILES.package, FILES.installed);
    return resolve(FILES.installed, MURMUR_MODULE);
  }
  try {
    unpackArchive(FILES.package, draft);
    renameSync(draft, folder);
  } catch (error) {
    rmSync(draft, { recursive: true, force: true });
    // Another host with the same home folder may have been faster.
    if (!existsSync(join(folder, MURMUR_MODULE))) throw error;
  }
  return join(folder, MURMUR_MODULE);
}

function cachedFolder(): string {
  return join(dataCacheFolder(), 'packages', BUILD);
}
