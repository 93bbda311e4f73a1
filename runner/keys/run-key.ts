import { parseSharedKey } from '../../protocols/transports/libp2p/shared-key.ts';
import { decodeText } from '../../src/support/decode-text.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { redactInvitations } from './invitation.ts';

/** A key file has 95 bytes, or twice as many in UTF-16. */
const MAX_FILE_BYTES = 4096;
const VARIABLE = 'MURMUR_KEY';

/**
 * Reads the run's key from a file, or else from `MURMUR_KEY`. Returns null if neither is given. Throws CONFIG_INVALID.
 */
export async function readRunKey(file: string | undefined): Promise<Uint8Array | null> {
  if (file !== undefined) {
    const key = await keyIn(file);
    if (key === null) throw unusable('--key', `${quoted(file)} does not exist`);
    return key;
  }
  const text = process.env[VARIABLE];
  // An empty variable counts as unset.
  if (!text?.trim()) return null;
  const key = parseSharedKey(text);
  if (key === null) throw unusable(VARIABLE, 'the variable does not contain a valid key');
  return key;
}

/** Like `readRunKey`, but throws CONFIG_INVALID if no key is given. */
export async function requireRunKey(file: string | undefined): Promise<Uint8Array> {
  const key = await readRunKey(file);
  if (key === null) throw unusable('--key', 'this command needs the key of the run');
  return key;
}

/** Reads a key file. Returns null if it does not exist. Throws CONFIG_INVALID. */
export async function keyIn(file: string): Promise<Uint8Array | null> {
  const bytes = await nodeDisk.read(file, MAX_FILE_BYTES).catch((error: unknown) => {
    throw isFailure(error) ? unusable('--key', `${quoted(file)} cannot be read, or is too large for a key`) : error;
  });
  if (bytes === null) return null;
  const key = parseSharedKey(decodeText(bytes) ?? '');
  if (key === null) throw unusable('--key', `${quoted(file)} does not contain a valid key`);
  return key;
}

/** The error never quotes the invalid content, because it may be a secret. */
function unusable(field: string, problem: string): MurmurError {
  const hint = 'create a key with murmur key FILE or openssl rand -hex 32 > FILE, and pass the same file to every peer';
  return new MurmurError({ code: 'CONFIG_INVALID', field, problem, hint });
}

/** Whether a text contains what may be an invitation, a key, or half of a key. */
function holdsSecret(text: string): boolean {
  return /[\da-f]{32}|[\w+/-]{43}=|\/key\/swarm\/psk/i.test(text) || redactInvitations(text) !== text;
}

function quoted(file: string): string {
  return holdsSecret(file) ? `a key itself belongs in ${VARIABLE}, and a file of that name` : file;
}
