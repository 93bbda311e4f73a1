import { randomBytes } from 'node:crypto';
import { formatSharedKey, KEY_BYTES, parseSharedKey } from '../protocols/transports/libp2p/shared-key.ts';
import { decodeText } from '../src/support/decode-text.ts';
import { nodeDisk } from '../src/support/disk.ts';
import { isFailure, MurmurError } from '../src/support/errors.ts';
import { writeFileAt } from './plan-files.ts';

/** A key takes 95 bytes, in UTF-16 twice as many. */
const MAX_FILE_BYTES = 4096;
/** Nobody else may read it, at no moment. */
const KEY_MODE = 0o600;
const VARIABLE = 'MURMUR_KEY';

/** The key that the file holds, or else the variable `MURMUR_KEY`; null where a peer is given neither. Throws CONFIG_INVALID. */
export async function givenKey(file: string | undefined): Promise<Uint8Array | null> {
  if (file !== undefined) {
    const key = await keyIn(file);
    if (key === null) throw unusable('--key', `there is no file ${file}`);
    return key;
  }
  const text = process.env[VARIABLE];
  // Set to nothing, it is not given.
  if (!text?.trim()) return null;
  const key = parseSharedKey(text);
  if (key === null) throw unusable(VARIABLE, 'it holds no key');
  return key;
}

/** Makes a key in a file, or leaves the one that is there: peers may have it. Returns whether it is new. Throws CONFIG_INVALID. */
export async function makeKey(file: string): Promise<boolean> {
  if ((await keyIn(file)) !== null) return false;
  await writeFileAt(file, Buffer.from(formatSharedKey(randomBytes(KEY_BYTES))), { flag: '--key', mode: KEY_MODE });
  return true;
}

/** Null where there is no file. */
async function keyIn(file: string): Promise<Uint8Array | null> {
  const bytes = await nodeDisk.read(file, MAX_FILE_BYTES).catch((error: unknown) => {
    throw isFailure(error) ? unusable('--key', `${file} cannot be read, or is too large for a key`) : error;
  });
  if (bytes === null) return null;
  const key = parseSharedKey(decodeText(bytes) ?? '');
  if (key === null) throw unusable('--key', `${file} holds no key`);
  return key;
}

/** What is there instead stays untold: it may be a secret. */
function unusable(field: string, problem: string): MurmurError {
  const hint = 'give the file that murmur plan --key FILE has made, the same to all peers';
  return new MurmurError({ code: 'CONFIG_INVALID', field, problem, hint });
}
