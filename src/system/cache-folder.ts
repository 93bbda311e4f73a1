import { homedir } from 'node:os';
import { join } from 'node:path';

/** Returns the cache directory for downloaded data sets, following the XDG base directory specification. */
export function dataCacheFolder(): string {
  return join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'murmuration');
}
