/** Chooses the key of a run. */
import { homedir } from 'node:os';
import { isAbsolute, join } from 'node:path';
import { parseSharedKey } from '../../protocols/transports/libp2p/shared-key.ts';
import { PRIVATE_FILE_MODE, restrict } from '../../src/system/private-files.ts';
import { ensureKeyFile, KEY_VARIABLE, readKeyFile, unusableKey } from './key-file.ts';

/** Returns the key in a file, or else in `MURMUR_KEY`, or else the user's key. Throws CONFIG_INVALID. */
export async function readRunKey(file: string | undefined): Promise<Uint8Array> {
  return (await readGivenKey(file)) ?? (await readUserKey());
}

/** Returns the key in a file, or else in `MURMUR_KEY`, or else null. Throws CONFIG_INVALID. */
export async function readGivenKey(file: string | undefined): Promise<Uint8Array | null> {
  if (file !== undefined) return readKeyFile(file);
  const text = process.env[KEY_VARIABLE];
  // An empty variable counts as unset.
  if (!text?.trim()) return null;
  const key = parseSharedKey(text);
  if (key === null) throw unusableKey(KEY_VARIABLE, 'the variable does not contain a valid key');
  return key;
}

/** Returns the path of the user's key. The XDG base directory specification ignores an empty or relative variable. */
export function userKeyFile(): string {
  const configured = process.env['XDG_CONFIG_HOME'] ?? '';
  return join(isAbsolute(configured) ? configured : join(homedir(), '.config'), 'murmuration', 'swarm.key');
}

async function readUserKey(): Promise<Uint8Array> {
  const file = userKeyFile();
  const { key } = await ensureKeyFile(file);
  // A copy from another machine may have lost its mode.
  await restrict(file, PRIVATE_FILE_MODE);
  return key;
}
