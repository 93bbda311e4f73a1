import { dirname } from 'node:path';
import { drawSharedKey, formatSharedKey, parseSharedKey } from '../../protocols/transports/libp2p/shared-key.ts';
import { decodeText } from '../../src/support/decode-text.ts';
import { configError, isFailure, type MurmurError } from '../../src/support/errors.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { explainWriteError } from '../../src/system/write-errors.ts';
import { redactInvitations } from './invitation.ts';
import { ensureSecretFile } from './secret-file.ts';

export const KEY_VARIABLE = 'MURMUR_KEY';

/** A key file has 95 bytes, or twice as many in UTF-16. */
const MAX_FILE_BYTES = 4096;

/** Reads a key file. Throws CONFIG_INVALID. */
export async function readKeyFile(file: string): Promise<Uint8Array> {
  return keyOf(file, await contentOf(file));
}

/** Returns the key in a file, which is created if it does not exist. See `ensureSecretFile`. Throws CONFIG_INVALID. */
export async function ensureKeyFile(file: string): Promise<{ key: Uint8Array; isNew: boolean }> {
  const draw = () => formatSharedKey(drawSharedKey());
  const { content, isNew } = await ensureSecretFile(file, { draw, read: contentOf, writeError });
  return { key: keyOf(file, content), isNew };
}

function writeError(file: string, error: unknown): MurmurError {
  const { cause, hint } = explainWriteError(error, dirname(file), `use another key file, or set ${KEY_VARIABLE}`);
  return configError('--key', `cannot write ${quoted(file)} (${cause})`, hint);
}

function contentOf(file: string): Promise<Uint8Array | null> {
  return nodeDisk.read(file, MAX_FILE_BYTES).catch((error: unknown) => {
    throw isFailure(error) ? unusableKey('--key', `${quoted(file)} cannot be read, or is too large for a key`) : error;
  });
}

function keyOf(file: string, content: Uint8Array | null): Uint8Array {
  if (content === null) throw unusableKey('--key', `${quoted(file)} does not exist`);
  const key = parseSharedKey(decodeText(content) ?? '');
  if (key === null) throw unusableKey('--key', `${quoted(file)} does not contain a valid key`);
  return key;
}

/** The error never quotes the invalid content, because it may be a secret. */
export function unusableKey(field: string, problem: string): MurmurError {
  const hint = 'create a key with murmur key FILE or openssl rand -hex 32 > FILE, and pass the same file to every peer';
  return configError(field, problem, hint);
}

/** Whether a text contains what may be an invitation, a key, or half of a key. */
function holdsSecret(text: string): boolean {
  return /[\da-f]{32}|[\w+/-]{43}=|\/key\/swarm\/psk/i.test(text) || redactInvitations(text) !== text;
}

function quoted(file: string): string {
  return holdsSecret(file) ? `a key itself belongs in ${KEY_VARIABLE}, and a file of that name` : file;
}
