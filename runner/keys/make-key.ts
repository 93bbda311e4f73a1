import { randomBytes } from 'node:crypto';
import { formatSharedKey, KEY_BYTES } from '../../protocols/transports/libp2p/shared-key.ts';
import { writeFileAt } from '../local/output-files.ts';
import { keyIn } from './run-key.ts';

/** The file is created with owner-only permissions, so it is never readable by others. */
const KEY_MODE = 0o600;

/**
 * Creates a key file and returns true. Keeps an existing key, which peers may be using, and returns false. Throws
 * CONFIG_INVALID.
 */
export async function makeKey(file: string): Promise<boolean> {
  if ((await keyIn(file)) !== null) return false;
  await writeFileAt(file, Buffer.from(formatSharedKey(randomBytes(KEY_BYTES))), { flag: '--key', mode: KEY_MODE });
  return true;
}
