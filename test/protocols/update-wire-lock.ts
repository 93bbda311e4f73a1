import { writeFileSync } from 'node:fs';
import { currentLock, LOCK_FILE, storedLock } from './wire-lock.ts';

const lock = currentLock();
if (lock.protocol <= storedLock().protocol && !process.argv.includes('--compatible')) {
  console.error('Raise PROTOCOLS_VERSION first. If neither the bytes nor the rule have changed, pass --compatible.');
  process.exit(1);
}
writeFileSync(LOCK_FILE, `${JSON.stringify(lock, null, 2)}\n`);
